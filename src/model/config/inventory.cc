#include "model/config/inventory.h"

#include <arpa/inet.h>

#include <algorithm>

#include "model/config/master_service.h"
#include "model/core/auto_account.h"
#include "model/core/node_set.h"
#include "model/core/utf8.h"

namespace cctl {
namespace {

template <typename T>
void override(std::optional<T>& value, const std::optional<T>& over) {
  if (over) value = over;
}

// What --limit may name, for suggestions.
std::vector<std::string> selectableNames(const Inventory& inventory) {
  std::vector<std::string> names{"all"};
  for (const auto& [group, members] : inventory.groups) names.push_back(group);
  for (const HostName& host : inventory.host_order) names.push_back(host.str());
  return names;
}

// The hosts that one part without '!' means.
Result<std::vector<HostName>> selectPart(const Inventory& inventory, const std::string& part) {
  if (part == "all") return inventory.host_order;
  if (const auto group = inventory.groups.find(part); group != inventory.groups.end())
    return group->second;
  const auto names = expandNodeSet(part);
  if (!names) return fail(Code::kUsage, "{}", names.error().message);
  std::vector<HostName> hosts;
  for (const std::string& name : *names) {
    if (inventory.findHost(HostName(name)) == nullptr)
      return fail(Code::kUsage, "there is no host or group \"{}\" in {}; {}", printable(name),
                  inventory.directory,
                  spellingHint(name, selectableNames(inventory), "see `clusterctl hosts`"));
    hosts.push_back(HostName(name));
  }
  return hosts;
}

}  // namespace

SshSettings SshSettings::mergedWith(const SshSettings& over) const {
  SshSettings merged = *this;
  override(merged.user, over.user);
  override(merged.port, over.port);
  override(merged.identity_file, over.identity_file);
  override(merged.known_hosts, over.known_hosts);
  override(merged.config_file, over.config_file);
  override(merged.proxy_jump, over.proxy_jump);
  override(merged.connect_timeout, over.connect_timeout);
  override(merged.become, over.become);
  override(merged.engine, over.engine);
  return merged;
}

std::optional<std::string> Host::publishedAddress() const {
  return readIpAddress(advertise.value_or(address));
}

std::set<HostName> Inventory::hostsWithViews(const ServiceName* of) const {
  std::set<HostName> hosts_with;
  for (const View& view : views)
    if (of == nullptr || view.services.empty() ||
        std::find(view.services.begin(), view.services.end(), *of) != view.services.end())
      hosts_with.insert(view.hosts.begin(), view.hosts.end());
  const Manifest* manifest = of == nullptr ? nullptr : findService(*of);
  if (ingress &&
      (of == nullptr || (manifest != nullptr && !manifest->routes.empty() && !isIngress(*of))))
    hosts_with.insert(ingress->hosts.begin(), ingress->hosts.end());
  return hosts_with;
}

const Team* Inventory::teamOf(const ServiceName& name) const {
  if (name.str().starts_with(kReservedPrefix) || (consul && consul->names.contains(name.str())))
    return nullptr;
  for (const auto& [key, one] : teams)
    if (one.matches(name.str())) return &one;
  return nullptr;
}

bool Inventory::showsVariable(const Manifest& manifest, const std::string& name) const {
  if (manifest.team.empty()) return true;
  const auto owner = teams.find(manifest.team);
  return owner != teams.end() && owner->second.used_variables.contains(name);
}

const Host* Inventory::findHost(const HostName& name) const {
  const auto found = hosts.find(name);
  return found == hosts.end() ? nullptr : &found->second;
}

const Manifest* Inventory::findService(const ServiceName& name) const {
  const auto found = services.find(name);
  return found == services.end() ? nullptr : &found->second;
}

Result<const Host*> Inventory::host(std::string_view name) const {
  if (const Host* found = findHost(HostName(std::string(name)))) return found;
  std::vector<std::string> known;
  for (const HostName& other : host_order) known.push_back(other.str());
  return fail(Code::kBadInput, "there is no host \"{}\" in {}; {}", printable(name), directory,
              spellingHint(name, known, "see `clusterctl hosts`"));
}

Result<const Manifest*> Inventory::service(std::string_view name) const {
  if (const Manifest* found = findService(ServiceName(std::string(name)))) return found;
  if (const auto found = applications.find(ServiceName(std::string(name)));
      found != applications.end())
    return fail(Code::kBadInput, "{} has several processes; name one of {}", name,
                fmt::join(found->second.processes, ", "));
  if (name == kMasterService)
    return fail(Code::kBadInput,
                "{} has no manifest; 'clusterctl serve --install' starts or upgrades the masters, "
                "and 'clusterctl serve --uninstall' removes them",
                name);
  if (name == kIngressService)
    return fail(Code::kBadInput, "there is no service \"{}\"; add `ingress` to cluster.yaml", name);
  if (name == kConsulService)
    return fail(Code::kBadInput, "there is no service \"{}\"; add `consul` to cluster.yaml", name);
  if (const Team* owner = teamOf(ServiceName(std::string(name))))
    return fail(Code::kBadInput,
                "there is no manifest for \"{}\"; the team {} has that name, and deploys it from "
                "its own repository",
                printable(name), owner->name);
  if (is_partial)
    return fail(Code::kBadInput,
                "cannot look up \"{}\" while a manifest in {} has errors; 'clusterctl validate' "
                "lists them",
                printable(name), directory);
  std::vector<std::string> known;
  for (const auto& [other, application] : applications) known.push_back(other.str());
  for (const auto& [other, manifest] : services) known.push_back(other.str());
  std::string advice = fmt::format("add {}/services/{}.yaml", directory, printable(name));
  for (const auto& [other, application] : applications)
    if (name.starts_with(other.str() + "-"))
      advice += fmt::format(", or run 'clusterctl apply' if {} no longer has that process", other);
  return fail(Code::kBadInput, "there is no service \"{}\" in {}; {}", printable(name), directory,
              spellingHint(name, known, advice));
}

bool Inventory::hasService(const ServiceName& name) const {
  return services.contains(name) || applications.contains(name);
}

std::vector<ServiceName> Inventory::processesOf(const ServiceName& name) const {
  const auto found = applications.find(name);
  return found == applications.end() ? std::vector{name} : found->second.processes;
}

Result<std::vector<ServiceName>> Inventory::processes(std::string_view name) const {
  const ServiceName wanted{std::string(name)};
  if (!hasService(wanted)) CCTL_CHECK(service(name));
  return processesOf(wanted);
}

std::string Inventory::userOf(const Manifest& manifest) const {
  return manifest.hasAutoAccount() ? autoAccount(cluster, accountOwnerOf(manifest).str())
                                   : manifest.user;
}

ServiceName Inventory::accountOwnerOf(const Manifest& manifest) const {
  return applicationOf(manifest.isGuest() ? manifest.data_of : manifest.service);
}

ServiceName Inventory::applicationOf(const ServiceName& name) const {
  // A process is named APPLICATION-PROCESS, and either part may have dashes.
  const std::string& text = name.str();
  for (size_t dash = text.find('-'); dash != std::string::npos; dash = text.find('-', dash + 1))
    if (const auto found = applications.find(ServiceName(text.substr(0, dash)));
        found != applications.end() && std::ranges::contains(found->second.processes, name))
      return found->first;
  return name;
}

Result<std::vector<HostName>> selectHosts(const Inventory& inventory, std::string_view expression) {
  std::set<HostName> added, taken;
  bool any_added = false;
  for (std::string part : splitNodeSet(expression)) {
    if (part.empty())
      return fail(Code::kUsage, "\"{}\" has an empty part; write like solvers,!host3",
                  printable(expression));
    const bool takes = part[0] == '!';
    if (takes) part.erase(0, 1);
    CCTL_TRY(const auto hosts, selectPart(inventory, part));
    (takes ? taken : added).insert(hosts.begin(), hosts.end());
    any_added |= !takes;
  }
  std::vector<HostName> selected;
  for (const HostName& host : inventory.host_order)
    if ((!any_added || added.count(host) != 0) && taken.count(host) == 0) selected.push_back(host);
  if (selected.empty())
    return fail(Code::kUsage, "\"{}\" selects no host; see `clusterctl hosts`",
                printable(expression));
  return selected;
}

std::optional<std::string> readIpAddress(std::string_view text) {
  const std::string copy(text);
  if (copy.find('\0') != std::string::npos) return std::nullopt;
  for (const int family : {AF_INET, AF_INET6}) {
    unsigned char bytes[16];
    char plain[INET6_ADDRSTRLEN];
    if (::inet_pton(family, copy.c_str(), bytes) == 1)
      return ::inet_ntop(family, bytes, plain, sizeof plain);
  }
  return std::nullopt;
}

bool isIpAddress(std::string_view text) { return readIpAddress(text).has_value(); }

}  // namespace cctl
