#include "ops/artifacts/host_releases.h"

#include <algorithm>

#include "ops/fleet/fleet.h"

namespace cctl::ops {

Result<InstalledReleases> askReleases(ShimClient& shim, const ServiceName& service,
                                      Deadline deadline, const CancelToken* cancel) {
  InstalledReleases releases;
  const auto on_item = [&](const protocol::Frame& frame, ShimClient::Upload&) -> Result<void> {
    CCTL_TRY(auto item, protocol::decodeReply<protocol::InstalledRelease>(frame.payload));
    releases.push_back(std::move(item));
    return {};
  };
  CCTL_CHECK(shim.call<protocol::Empty>(protocol::ReleasesRequest{service.str()}, deadline, cancel,
                                        on_item));
  return releases;
}

std::vector<HostedRelease> surveyReleases(Operation& operation, const ServiceName& service,
                                          const std::vector<HostName>& hosts, HostErrors& missed) {
  operation.fleet.begin(hosts, Need::kShim);
  const std::vector<HostConnection*> connected = connectedOf(operation.fleet, hosts, missed);
  const auto replies =
      forEachOf<InstalledReleases>(operation.fleet, connected, [&](const HostConnection* host) {
        return askReleases(*host->shim, service, Deadline::in(kRequestTimeout), operation.cancel);
      });
  std::vector<HostedRelease> all;
  std::map<std::string, size_t> positions;
  for (size_t i = 0; i < connected.size(); ++i) {
    if (!replies[i]) missed.emplace(connected[i]->name, replies[i].error());
    for (const protocol::InstalledRelease& one : replies[i].value_or(InstalledReleases())) {
      const auto [position, is_new] = positions.emplace(
          fmt::format("{} {} {}", one.service, one.version, one.digest), all.size());
      if (is_new) all.push_back({ServiceName(one.service), one.version, one.digest});
      HostedRelease& release = all[position->second];
      release.hosts.push_back(connected[i]->name);
      if (one.installed)
        release.arrived = std::min(release.arrived.value_or(WallTime::max()),
                                   *one.installed - connected[i]->ahead);
    }
  }
  std::ranges::stable_sort(all, {}, &HostedRelease::arrived);
  return all;
}

Result<HostSignatures> fetchSignatures(Operation& operation, const ServiceName& process,
                                       const ReleaseInfo& info,
                                       const std::vector<HostName>& hosts) {
  operation.events.phase(fmt::format("asking hosts who signed {} {} off", process, info.version));
  HostSignatures all;
  const std::vector<HostConnection*> connected = connectedOf(operation.fleet, hosts, all.missed);
  std::erase_if(all.missed, [](const auto& one) { return hasNoShim(one.second); });
  const auto replies = forEachOf<protocol::ReleaseContents>(
      operation.fleet, connected, [&](const HostConnection* host) {
        auto reply = host->shim->call<protocol::ReleaseContents>(
            protocol::ReleaseShowRequest{process.str(), info.version.str()},
            Deadline::in(kRequestTimeout), operation.cancel);
        if (reply)
          reply->files = decltype(reply->files)();  // the lists of all hosts would fill the memory
        return reply;
      });
  if (operation.isCancelled()) return fail(Code::kCancelled, "interrupted");
  std::set<std::string> texts;
  for (size_t i = 0; i < connected.size(); ++i) {
    const HostName& name = connected[i]->name;
    if (!replies[i] && replies[i].error().code != Code::kNotFound)
      all.missed.emplace(name, replies[i].error());
    if (!replies[i]) continue;
    (replies[i]->digest == info.digest ? all.holders : all.with_other_content).insert(name);
    for (const std::string& text : replies[i]->signatures)
      if (texts.insert(text).second) all.found.push_back({"on " + name.str(), text});
  }
  return all;
}

}  // namespace cctl::ops
