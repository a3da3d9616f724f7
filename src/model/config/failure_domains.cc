#include "model/config/failure_domains.h"

#include <algorithm>
#include <map>
#include <set>

namespace cctl {
namespace {

constexpr size_t kDefaultMembers = 3;

std::set<std::string> domainLabels(const Inventory& inventory) {
  std::set<std::string> labels = {"rack", "zone"};
  for (const auto& [name, manifest] : inventory.services) labels.insert(manifest.place.spread);
  return labels;
}

std::string valueOf(const Inventory& inventory, const HostName& name, const std::string& label) {
  const Host* host = inventory.findHost(name);
  return host != nullptr && host->labels.contains(label) ? host->labels.at(label) : "";
}

// How many of the hosts each value of the label has.
std::map<std::string, size_t> countByValue(const Inventory& inventory,
                                           const std::vector<HostName>& hosts,
                                           const std::string& label) {
  std::map<std::string, size_t> counts;
  for (const HostName& host : hosts) ++counts[valueOf(inventory, host, label)];
  counts.erase("");
  return counts;
}

}  // namespace

std::vector<HostName> defaultRegistryHosts(const Inventory& inventory) {
  const std::set<std::string> labels = domainLabels(inventory);
  std::vector<HostName> others = inventory.host_order;
  const size_t count = others.size() >= kDefaultMembers ? kDefaultMembers : 1;
  std::vector<HostName> members;
  const auto shared_domains = [&](const HostName& host) {
    size_t shared = 0;
    for (const std::string& label : labels)
      shared += countByValue(inventory, members, label)[valueOf(inventory, host, label)];
    return shared;
  };
  while (members.size() < count && !others.empty()) {
    const auto best = std::ranges::min_element(others, {}, shared_domains);
    members.push_back(*best);
    others.erase(best);
  }
  return members;
}

std::string findDomainOfQuorum(const Inventory& inventory, const std::vector<HostName>& members) {
  for (const std::string& label : domainLabels(inventory)) {
    // With two domains, one of them has the majority whatever the members are.
    if (countByValue(inventory, inventory.host_order, label).size() < kDefaultMembers) continue;
    for (const auto& [value, count] : countByValue(inventory, members, label))
      if (2 * count > members.size()) return fmt::format("{} {}", label, value);
  }
  return "";
}

}  // namespace cctl
