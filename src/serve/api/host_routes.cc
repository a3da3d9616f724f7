// The routes that send requests to shims.
#include <nlohmann/json.hpp>

#include "model/core/node_set.h"
#include "ops/artifacts/host_releases.h"
#include "protocol/links.h"
#include "protocol/releases.h"
#include "release/release_store.h"
#include "serve/api/handlers.h"
#include "serve/api/host_survey.h"
#include "serve/api/link_totals.h"
#include "serve/api/metrics.h"

namespace cctl::serve {
namespace {

using HostLinks = std::vector<protocol::LinkStatus>;

// Saves a request to every host in a cluster that has none.
bool hasLinks(const ClusterSnapshot& snapshot) {
  const auto& services = snapshot.inventory->services;
  return std::any_of(services.begin(), services.end(),
                     [](const auto& one) { return !one.second.links.empty(); });
}

// An older shim answers with an error, and has no links.
HostLinks askLinks(ops::ShimClient& shim, Deadline deadline, const CancelToken& cancel) {
  return shim.call<protocol::LinksReply>(protocol::LinksRequest{}, deadline, &cancel)
      .value_or(protocol::LinksReply())
      .links;
}

struct KnownRelease {
  std::string digest;
  bool in_store = false;
  int hosts = 0;
  std::optional<WallTime> added{};  // to the store, or else to the first host
};

}  // namespace

Answer getReleases(const Call& call) {
  const auto snapshot = call.api.cluster.model().snapshot();
  const ServiceName first = snapshot->inventory->processesOf(ServiceName(call.captures[0])).front();
  CCTL_TRY(const ServiceName service, call.knownService(first.str()));
  std::map<std::string, KnownRelease> known;
  const auto installed = surveyHosts<ops::InstalledReleases>(
      call, *snapshot, [&](ops::ShimClient& shim, Deadline deadline) {
        return ops::askReleases(shim, service, deadline, &call.gone);
      });
  CCTL_CHECK(installed);
  for (const auto& [host, releases] : *installed)
    for (const protocol::InstalledRelease& one : releases) {
      KnownRelease& entry = known.try_emplace(one.version, KnownRelease{one.digest}).first->second;
      ++entry.hosts;
      if (one.installed)
        entry.added = std::min(entry.added.value_or(WallTime::max()), *one.installed);
    }
  CCTL_TRY(const release::StoreListing stored,
           release::ReleaseStore(snapshot->inventory->releases)
               .list(snapshot->inventory->applicationOf(service)));
  for (const release::ReleaseSummary& one : stored.releases) {
    KnownRelease& entry = known[one.version.str()];
    entry = {one.digest, true, entry.hosts, one.added};
  }
  std::vector<std::pair<std::string, KnownRelease>> newest_first(known.begin(), known.end());
  std::ranges::sort(newest_first, [](const auto& a, const auto& b) {
    return a.second.added != b.second.added ? a.second.added > b.second.added
                                            : naturalLess(b.first, a.first);
  });

  const auto view = call.api.cluster.model().service(service);
  const ops::Desired desired = view ? view->desired : ops::Desired{};
  std::set<std::string> good = {desired.last_good};
  for (const ops::GoodSpec& spec : desired.good) good.insert(spec.version);
  // The list is of use without a quorum too.
  const ops::CommitLog commits =
      snapshot->master.has_quorum
          ? ops::readCommits(call.api.cluster.registers(), service).value_or(ops::CommitLog())
          : ops::CommitLog();
  Json list = Json::array();
  for (const auto& [version, entry] : newest_first)
    list.push_back({{"version", version},
                    {"digest", entry.digest},
                    {"in_store", entry.in_store},
                    {"hosts", entry.hosts},
                    {"added", entry.added ? Json(formatTime(*entry.added)) : Json()},
                    {"commit", ops::commitJson(commits.sourceOf(version))},
                    {"current", version == desired.version},
                    {"good", good.contains(version)}});
  return jsonResponse({{"format", 1}, {"releases", list}});
}

Answer getLinks(const Call& call) {
  CCTL_CHECK(call.checkFilteredNames());
  const auto snapshot = call.api.cluster.model().snapshot();
  Result<std::map<HostName, HostLinks>> by_host;
  if (hasLinks(*snapshot))
    by_host =
        surveyHosts<HostLinks>(call, *snapshot, [&](ops::ShimClient& shim, Deadline deadline) {
          return askLinks(shim, deadline, call.gone);
        });
  CCTL_CHECK(by_host);
  Page page(call.filter);
  for (const LinkTotal& link : totalLinks(*by_host))
    if (call.filter.covers(link.service, "") &&
        call.filter.searchFinds({link.service, link.target}) && page.wantsNext())
      page.add({{"service", link.service},
                {"name", link.name},
                {"target", link.target},
                {"hosts", link.hosts.size()},
                {"open", link.open},
                {"waiting", link.waiting},
                {"failed", link.failed},
                {"problems", link.problems}});
  return page.response("links");
}

Answer getMetrics(const Call& call) {
  const auto summary = call.api.summaries.current();
  const bool has_links = hasLinks(*summary->snapshot);
  const auto hosts = surveyHosts<HostMetrics>(
      call, *summary->snapshot,
      [&](ops::ShimClient& shim, Deadline deadline) -> Result<HostMetrics> {
        CCTL_TRY(auto usage,
                 shim.call<protocol::UsageReply>(protocol::UsageRequest{}, deadline, &call.gone));
        const bool has_proxy = std::ranges::any_of(usage.instances, [](const auto& one) {
          return one.instance.service == kIngressService;
        });
        return HostMetrics{
            std::move(usage), has_links ? askLinks(shim, deadline, call.gone) : HostLinks(),
            has_proxy ? askTraffic(shim, {}, deadline, call.gone) : protocol::TrafficReply()};
      });
  CCTL_CHECK(hosts);
  return http::Response{
      200,
      {{"Content-Type", "text/plain; version=0.0.4; charset=utf-8"}, {"Cache-Control", "no-store"}},
      metricsText(*summary, *call.api.capacity.of(*summary->snapshot), *hosts)};
}

}  // namespace cctl::serve
