#include "ops/effects/host_settings.h"

#include <algorithm>

#include "base/build.h"
#include "ops/checkout/checkout.h"
#include "ops/core/contacts.h"
#include "protocol/cluster_facts.h"

namespace cctl::ops {
namespace {

constexpr Millis kViews{5'000};    // the wait for views that are being written
constexpr Millis kReload{35'000};  // a reload has 30 s
constexpr Millis kSettingsPoll{50};

protocol::AlertKind encodeAlert(AlertOn on) {
  switch (on) {
    case AlertOn::kCrash:
      return protocol::AlertKind::kCrash;
    case AlertOn::kCrashLoop:
      return protocol::AlertKind::kCrashLoop;
    case AlertOn::kRefused:
      return protocol::AlertKind::kRefused;
    case AlertOn::kUnhealthy:
      break;
  }
  return protocol::AlertKind::kUnhealthy;
}

protocol::HooksRequest encodeHooks(const std::vector<Alert>& alerts) {
  protocol::HooksRequest request;
  for (const Alert& alert : alerts) {
    protocol::Hook hook{{}, alert.host_exec};
    for (const AlertOn on : alert.on) hook.on.push_back(encodeAlert(on));
    request.hooks.push_back(std::move(hook));
  }
  return request;
}

protocol::ViewKind encodeKind(ViewKind kind) {
  switch (kind) {
    case ViewKind::kPrometheus:
      return protocol::ViewKind::kPrometheus;
    case ViewKind::kNginx:
      return protocol::ViewKind::kNginx;
    case ViewKind::kHaproxy:
      return protocol::ViewKind::kHaproxy;
    case ViewKind::kPlain:
      break;
  }
  return protocol::ViewKind::kPlain;
}

// The request with the views that this host should write.
protocol::ViewsRequest encodeViews(const std::vector<View>& views, const HostName& host) {
  protocol::ViewsRequest request;
  for (const View& view : views) {
    if (std::find(view.hosts.begin(), view.hosts.end(), host) == view.hosts.end()) continue;
    protocol::View one{encodeKind(view.kind), view.path,   {},         view.port, view.name,
                       view.servers,          view.labels, view.reload};
    for (const ServiceName& service : view.services) one.services.push_back(service.str());
    request.views.push_back(std::move(one));
  }
  return request;
}

// Warns if a host has rejected its alerts or views.
void warnOfSetting(Operation& operation, const HostConnection& host, std::string_view what,
                   const Result<protocol::Empty>& reply) {
  if (reply) return;
  operation.events.warning(host.name.str(),
                           fmt::format("{} were not changed: {}", what, reply.error().message));
}

std::vector<Result<protocol::SettingsReply>> settingsOf(Operation& operation,
                                                        const std::vector<HostConnection*>& hosts) {
  return callEach<protocol::SettingsReply>(
      operation, hosts, [](const HostConnection&) { return protocol::SettingsRequest{}; },
      operation.cancel);
}

}  // namespace

Result<void> pushClusterRelease(Operation& operation, const std::vector<HostName>& hosts) {
  const protocol::ClusterReleaseRequest request{thisBuild().version};
  std::vector<HostConnection*> untold = connectedOf(operation.fleet, hosts);
  std::erase_if(untold, [&](const HostConnection* host) {
    return !host->link || host->hello.cluster_release == request.release;
  });
  for (const auto& reply :
       callEach(operation, untold, [&](const HostConnection&) -> const auto& { return request; }))
    CCTL_CHECK(reply);
  return {};
}

void pushHostSettings(Operation& operation, const std::vector<HostName>& hosts, CheckoutUse use) {
  if (hosts.empty() || !checkoutApplies(operation, use)) return;
  const std::vector<HostConnection*> connections = connectedOf(operation.fleet, hosts);
  const Inventory& inventory = operation.inventory();
  protocol::HooksRequest hooks = encodeHooks(inventory.alerts);
  hooks.by = operation.identity.text();
  const auto hooks_of = [&](const HostConnection&) -> const auto& { return hooks; };
  const auto views_of = [&](const HostConnection& host) {
    protocol::ViewsRequest views = encodeViews(inventory.views, host.name);
    views.by = operation.identity.text();
    return views;
  };
  std::vector<Result<protocol::Empty>> hooked, viewed;
  runTogether(operation, {[&] { hooked = callEach(operation, connections, hooks_of); },
                          [&] { viewed = callEach(operation, connections, views_of); }});
  for (size_t i = 0; i < connections.size(); ++i) {
    const HostConnection& host = *connections[i];
    warnOfSetting(operation, host, "alerts", hooked[i]);
    warnOfSetting(operation, host, "views", viewed[i]);
  }
}

std::map<HostName, std::vector<std::string>> settingsBehind(
    Operation& operation, const std::vector<HostConnection*>& hosts, CheckoutUse use) {
  auto behind = settingsToPush(operation, hosts, use);
  std::erase_if(behind, [](const auto& one) { return one.second.empty(); });
  return behind;
}

std::map<HostName, std::vector<std::string>> settingsToPush(
    Operation& operation, const std::vector<HostConnection*>& hosts, CheckoutUse use) {
  const auto replies = settingsOf(operation, hosts);
  std::map<HostName, std::vector<std::string>> due;
  for (size_t i = 0; i < hosts.size(); ++i) {
    const HostName& name = hosts[i]->name;
    auto what = replies[i] ? settingsBehind(operation.inventory(), name, *replies[i])
                           : std::vector<std::string>();
    if (!replies[i] || !what.empty() || !replies[i]->view_problems.empty() ||
        replies[i]->views_busy)
      due[name] = std::move(what);
  }
  if (!due.empty() && !checkoutApplies(operation, use)) due.clear();
  return due;
}

std::vector<std::string> settingsBehind(const Inventory& inventory, const HostName& host,
                                        const protocol::SettingsReply& has) {
  std::vector<std::string> behind;
  if (has.hooks != encodeHooks(inventory.alerts).hooks) behind.emplace_back("alerts");
  if (has.views != encodeViews(inventory.views, host).views) behind.emplace_back("views");
  return behind;
}

// Asks the hosts about their views of the service, and returns the list `which` of each reply.
static std::map<HostName, std::string> viewsThatAre(
    std::vector<std::string> protocol::StaleViewsReply::* which, Operation& operation,
    const ServiceName& service, const CancelToken* cancel, Millis patience) {
  std::set<HostName> showing = viewHostsToCheck(operation, service);
  for (const HostName& host : operation.deaf) showing.erase(host);
  std::map<HostName, std::string> found;
  if (showing.empty()) return found;
  const std::vector<HostConnection*> hosts =
      connectedOf(operation.fleet, {showing.begin(), showing.end()});
  const auto ask = [&] {
    return callEach<protocol::StaleViewsReply>(
        operation, hosts,
        [&](const HostConnection&) { return protocol::StaleViewsRequest{service.str()}; }, cancel);
  };
  const auto is_busy = [](const auto& reply) { return reply && reply->busy; };
  const auto has_any = [&](const auto& reply) { return reply && !((*reply).*which).empty(); };
  const Timer tries(operation.runtime(), patience), reload(operation.runtime(), kReload);
  auto replies = ask();
  while ((std::ranges::any_of(replies, is_busy) && !reload.passed()) ||
         (std::ranges::any_of(replies, has_any) && !tries.passed())) {
    if (!operation.runtime().sleep(kSettingsPoll, cancel)) break;
    replies = ask();
  }
  for (size_t i = 0; i < hosts.size(); ++i)
    if (has_any(replies[i]))
      found[hosts[i]->name] = fmt::format("{}", fmt::join((*replies[i]).*which, "; "));
  return found;
}

std::map<HostName, std::string> staleViews(Operation& operation, const ServiceName& service,
                                           const CancelToken* cancel, Millis patience) {
  return viewsThatAre(&protocol::StaleViewsReply::stale, operation, service, cancel, patience);
}

std::map<HostName, std::string> brokenViews(Operation& operation, const ServiceName& service,
                                            const CancelToken* cancel) {
  return viewsThatAre(&protocol::StaleViewsReply::broken, operation, service, cancel, kViewTries);
}

std::map<HostName, std::vector<std::string>> failingViews(
    Operation& operation, const std::vector<HostConnection*>& hosts) {
  std::map<HostName, std::vector<std::string>> failing;
  if (operation.inventory().views.empty()) return failing;
  const Timer end(operation.runtime(), kViews);
  auto replies = settingsOf(operation, hosts);
  const auto is_busy = [](const auto& reply) { return reply && reply->views_busy; };
  while (std::ranges::any_of(replies, is_busy) && !end.passed() &&
         operation.runtime().sleep(kSettingsPoll, operation.cancel))
    replies = settingsOf(operation, hosts);
  for (size_t i = 0; i < hosts.size(); ++i)
    if (replies[i] && !replies[i]->view_problems.empty())
      failing[hosts[i]->name] = std::move(replies[i]->view_problems);
  return failing;
}

}  // namespace cctl::ops
