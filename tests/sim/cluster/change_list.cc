#include "sim/cluster/change_list.h"

#include <nlohmann/json.hpp>

namespace cctl::opsim {
namespace {

std::string restorableState(const std::string& version, const std::string& setting,
                            bool has_route) {
  return fmt::format("{} {}{}", version, setting, has_route ? " with the route" : "");
}

// Empty if no host has the deployed spec.
std::string restorableState(const World& world, const std::string& service) {
  const ops::Desired desired = world.desired(service);
  for (const auto& [name, host] : world.hosts)
    if (host.specs.contains(desired.spec_digest)) {
      const Json manifest = Json::parse(*host.specs.at(desired.spec_digest)).at("manifest");
      return restorableState(desired.version,
                             manifest.value("env", Json::object()).value("SETTING", ""),
                             manifest.contains("route"));
    }
  return "";
}

}  // namespace

ChangeList::ChangeList(Cluster& cluster) : cluster_(cluster) {
  for (const std::string service : {"web", "front", "db", "job", "shop-site"}) {
    if (cluster.setup.is_old && (service == "web" || service == "shop-site"))
      entries_[service].push_back({restorableState("1", kLastOldSetting, service != "web")});
    entries_[service].push_back({restorableState(cluster.world, service)});
  }
}

void ChangeList::end(const OpenRequest& request, const Outcome& outcome) {
  const bool is_clear = outcome.done() && !request.overlaps && !cluster_.registry_was_restored;
  for (auto& [service, list] : entries_) {
    if (!request.desired_before.contains(service)) continue;
    const ops::Desired& before = request.desired_before.at(service);
    const std::string now = restorableState(cluster_.world, service);
    if (is_clear && request.line.word(0) == "rollback" && list.size() > 1 &&
        list.back().is_last_word && before.rolling_to.empty())
      if (const Entry& target = list[list.size() - 2]; target.is_good && target.state != now)
        cluster_.reportOnce("rollback", fmt::format("{} went from [{}] to [{}], and not to [{}]",
                                                    service, list.back().state, now, target.state));
    if (now != list.back().state)
      list.push_back({.state = now, .is_good = is_clear && !now.empty() && before.held.empty()});
    list.back().is_last_word &= is_clear && !request.line.has("--canary-only");
  }
}

}  // namespace cctl::opsim
