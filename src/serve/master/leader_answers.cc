#include "serve/master/leader_answers.h"

#include <algorithm>

#include "ops/core/contacts.h"
#include "ops/effects/host_settings.h"

namespace cctl::serve {
namespace {

using AnsweredHosts = std::set<HostName>;

// Both count from the question, and leave time for the answer's way back.
constexpr Millis kPushesWithin{1'000};
constexpr Millis kChecksWithin{1'500};
constexpr Millis kLongestAnswerPoll{16};

class Inquiry {
 public:
  Inquiry(const MasterContext& context, const Inventory& inventory)
      : context_(context), inventory_(inventory), began_(context.runtime.now()) {}

  // Each returns those of `hosts` for which the leader cannot vouch.

  AnsweredHosts push(AnsweredHosts hosts, const std::map<std::string, uint64_t>& revisions) const {
    AnsweredHosts failed;
    const auto is_over = [&] {
      std::erase_if(hosts, [&](const HostName& host) {
        const Delivery delivery = context_.pusher.deliveryTo(host, revisions);
        if (delivery == Delivery::kFailed) failed.insert(host);
        return delivery != Delivery::kPending;
      });
      return hosts.empty();
    };
    if (!is_over())
      for (const auto& [service, revision] : revisions)
        context_.revisit(ServiceName(service), Millis(0));
    pollUntil(kPushesWithin, is_over);
    failed.merge(hosts);
    return failed;
  }

  AnsweredHosts checkViews(AnsweredHosts hosts, const ServiceName& service) const {
    // The command's manifest may have a route that the leader's lacks.
    const AnsweredHosts showing = inventory_.hostsWithViews();
    std::erase_if(hosts, [&](const HostName& host) { return !showing.contains(host); });
    pollUntil(kChecksWithin, [&] {
      bool is_any_busy = false;
      for (const auto& [host, views] :
           askEach<protocol::StaleViewsReply>(hosts, protocol::StaleViewsRequest{service.str()})) {
        is_any_busy |= views.busy;
        if (!views.busy && views.stale.empty() && views.broken.empty()) hosts.erase(host);
      }
      return !is_any_busy;
    });
    return hosts;
  }

  AnsweredHosts checkSettings(AnsweredHosts hosts) const {
    for (const auto& [host, has] :
         askEach<protocol::SettingsReply>(hosts, protocol::SettingsRequest{}))
      if (has.view_problems.empty() && ops::settingsBehind(inventory_, host, has).empty())
        hosts.erase(host);
    return hosts;
  }

 private:
  void pollUntil(Millis limit, const std::function<bool()>& is_over) const {
    for (Millis pause(1); !is_over() && context_.runtime.now() < began_ + limit;
         pause = std::min(pause + Millis(1), kLongestAnswerPoll))
      if (!context_.runtime.clock->sleep(pause, &context_.stopping)) return;
  }

  // The replies that come in time.
  template <typename Reply, typename Request>
  std::map<HostName, Reply> askEach(const AnsweredHosts& hosts, const Request& request) const {
    struct Replies {
      std::mutex mutex;
      std::map<HostName, Reply> by_host;
      std::atomic<size_t> open{0};
    };
    const auto replies = std::make_shared<Replies>();
    for (const HostName& host : hosts) {
      const Result<Session> session = context_.sessions.find(host);
      if (!session) continue;
      ++replies->open;
      (*session)->shim->template send<Reply>(request, [replies, host](Result<Reply> reply) {
        const std::lock_guard lock(replies->mutex);
        if (reply) replies->by_host.emplace(host, std::move(*reply));
        --replies->open;
      });
    }
    pollUntil(kChecksWithin, [&] { return replies->open == 0; });
    const std::lock_guard lock(replies->mutex);
    return std::exchange(replies->by_host, {});
  }

  const MasterContext& context_;
  const Inventory& inventory_;
  const Millis began_;
};

std::vector<protocol::SizeReport> sizeReports(const InstanceReports& reports,
                                              const Inventory& inventory) {
  std::vector<protocol::SizeReport> sizes;
  for (const HostName& name : inventory.host_order) {
    const std::shared_ptr<const HostView> host = reports.liveReport(name);
    if (!host || host->figures.memory_total == 0) continue;
    const HostFigures& figures = host->figures;
    sizes.push_back({.host = name.str(),
                     .memory_total = figures.memory_total,
                     .cpus = host->cpus,
                     .disk_total = figures.disk_total,
                     .disk_free = figures.diskFree()});
  }
  return sizes;
}

protocol::LeaderAnswer findAnswer(const MasterContext& context, const InstanceReports& reports,
                                  const protocol::LeaderQuestion& question) {
  const std::shared_ptr<const Inventory> inventory = context.model.inventory();
  if (!context.model.master().loaded || ops::clusterDigest(*inventory) != question.cluster_digest)
    return {.declined = true};
  protocol::LeaderAnswer answer{.revisions = question.revisions};
  if (question.asks_sizes) answer.sizes = sizeReports(reports, *inventory);
  AnsweredHosts rest(inventory->host_order.begin(), inventory->host_order.end());
  const auto name = [&rest](const AnsweredHosts& hosts, std::vector<std::string>& list) {
    for (const HostName& host : hosts)
      if (rest.erase(host) != 0) list.push_back(host.str());
  };
  for (const std::string& text : question.services) {
    const ServiceName service(text);
    const std::shared_ptr<const ServiceView> known = context.model.service(service);
    name(reports.hostsOf(service, known ? *known : ServiceView()), answer.involved);
  }
  for (const HostName& host : inventory->host_order)
    if (!reports.liveReport(host)) name({host}, answer.lacking);
  const Inquiry inquiry(context, *inventory);
  name(inquiry.push(rest, question.revisions), answer.lacking);
  for (const auto& [service, revision] : question.revisions)
    name(inquiry.checkViews(rest, ServiceName(service)), answer.failed_views);
  if (question.checks_settings) name(inquiry.checkSettings(rest), answer.outdated);
  return answer;
}

}  // namespace

void answerQuestion(const MasterContext& context, const InstanceReports& reports,
                    ReleaseCopies& copies, const HostName& relay,
                    const protocol::LeaderQuestion& question) {
  if (!context.campaign.term()) return;
  context.slow_jobs.post(
      "answer " + question.id, Millis(0), [&context, &reports, &copies, relay, question] {
        const protocol::AnswerRequest request{
            question.id, question.copy
                             ? protocol::LeaderAnswer{.copy = copies.follow(*question.copy)}
                             : findAnswer(context, reports, question)};
        // A command that gets no answer contacts all hosts.
        if (const Result<Session> session = context.sessions.find(relay))
          (*session)->shim->send<protocol::Empty>(request, [](const Result<protocol::Empty>&) {});
      });
}

}  // namespace cctl::serve
