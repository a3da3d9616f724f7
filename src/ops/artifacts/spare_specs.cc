#include "ops/artifacts/spare_specs.h"

#include <algorithm>

#include "ops/artifacts/host_check.h"
#include "ops/artifacts/specs.h"
#include "ops/core/probe.h"
#include "ops/secrets/secret_values.h"
#include "protocol/releases.h"
#include "protocol/spare_specs.h"

namespace cctl::ops {
namespace {

constexpr size_t kCopiesOfSpec = 2;

// Such as "{{vars.token}}", whose value is written elsewhere.
bool isOneTag(std::string_view text) {
  return text.starts_with("{{") && text.find("}}") + 2 == text.size();
}

std::vector<HostName> allowedHosts(const Inventory& inventory, const Manifest& manifest) {
  std::vector<HostName> hosts = eligibleHosts(inventory, manifest);
  std::erase_if(hosts, [&](const HostName& host) { return inventory.findHost(host) == nullptr; });
  return hosts;
}

// The copy that is about to be removed may be the last one.
Result<void> handSpecTo(HostPool& fleet, const std::vector<HostName>& hosts,
                        const protocol::SpecPutRequest& spec) {
  size_t copies = 0;
  for (auto host = hosts.begin(); host != hosts.end() && copies < kCopiesOfSpec; ++host) {
    fleet.begin({*host}, Need::kShim);
    if (askHost(fleet, *host, spec)) ++copies;
  }
  if (copies > 0 || hosts.empty()) return {};
  return fail(Code::kUnreachable, "no host of that service has taken them");
}

// It is the only manifest that the platform has. These hosts keep the service's secrets anyway.
void storeSpecOfTeam(Operation& operation, const ServiceName& service, const std::string& spec) {
  const std::set<HostName> masters = masterKeepers(operation.inventory(), operation.secrets);
  const std::vector<HostName> names(masters.begin(), masters.end());
  operation.fleet.begin(names, Need::kShim);
  if (!pushSpec(operation, service, spec, connectedOf(operation.fleet, names)) &&
      !operation.isCancelled())
    operation.events.warning(service.str(), "a master's host has not stored a copy of its spec");
}

}  // namespace

std::set<std::string> hiddenVariablesIn(const Inventory& inventory, const Manifest& manifest) {
  const auto is_hidden = [&](const std::string& name) {
    return manifest.secrets.contains(name) || inventory.secrets.contains(name);
  };
  std::set<std::string> names;
  for (const auto* hidden : {&manifest.secrets, &inventory.secrets})
    for (const auto& [name, where] : *hidden)
      if (manifest.setsVariable(name)) names.insert(name);
  for (const auto& [name, value] : manifest.env)
    if (is_hidden(name) && !isOneTag(value.text)) names.insert(name);
  return names;
}

void storeSpareSpec(Operation& operation, const Inventory& inventory, const Manifest& manifest,
                    const std::string& spec, const std::vector<HostName>& placed) {
  if (!manifest.team.empty()) return storeSpecOfTeam(operation, manifest.service, spec);
  std::vector<HostName> keepers = hiddenVariablesIn(inventory, manifest).empty()
                                      ? operation.inventory().registry_hosts
                                      : allowedHosts(inventory, manifest);
  size_t copies = 0;
  for (const HostName& host : placed) copies += std::erase(keepers, host);
  if (keepers.empty() || copies >= kCopiesOfSpec) return;
  constexpr size_t kMostAsked = 5;
  keepers.resize(std::min(keepers.size(), kMostAsked));
  operation.fleet.begin(keepers, Need::kShim);
  const auto spare = connectedOf(operation.fleet, {operation.fleet.awaitFirst(keepers)});
  if (!pushSpec(operation, manifest.service, spec, spare) && !operation.isCancelled())
    operation.events.warning(
        spare.front()->name.str(),
        fmt::format(
            "has not stored a copy of the spec of {}, so a rollback needs the service's own hosts",
            manifest.service));
}

Result<std::vector<std::string>> withdrawExposedSpecs(HostPool& fleet, const Inventory& inventory,
                                                      const HostConnection& host) {
  std::vector<std::string> warnings;
  const auto listed =
      askHost<protocol::SpareSpecsReply>(fleet, host.name, protocol::SpareSpecsRequest{});
  if (!listed && isUnknownRequest(host, listed.error())) return warnings;
  if (!listed) return fail(listed.error());
  std::map<std::string, std::set<std::string>> exposed;  // by service
  std::map<std::string, std::string> failures;
  for (const protocol::SpareSpec& one : listed->specs) {
    const Manifest* today = inventory.findService(ServiceName(one.service));
    const auto allowed = today ? allowedHosts(inventory, *today) : std::vector<HostName>();
    if (std::ranges::count(allowed, host.name) > 0) continue;
    CCTL_TRY(const auto stored,
             askHost<protocol::SpecText>(fleet, host.name,
                                         protocol::SpecGetRequest{one.service, one.digest}));
    const Result<Spec> spec = parseSpec(stored.text);
    if (!spec || !spec->manifest.team.empty() ||
        std::ranges::count(allowedHosts(inventory, spec->manifest), host.name) > 0)
      continue;
    std::set<std::string> names = hiddenVariablesIn(inventory, spec->manifest);
    if (names.empty()) continue;
    exposed[one.service].merge(names);
    const auto removed =
        handSpecTo(fleet, allowed, {one.service, one.digest, stored.text}).and_then([&] {
          return askHost(fleet, host.name, protocol::SpecRemoveRequest{one});
        });
    if (!removed) failures[one.service] = removed.error().message;
  }
  for (const auto& [service, names] : exposed)
    warnings.push_back(fmt::format(
        "may not run {}, but had copies of its spec with the value of {}; {}", service,
        fmt::join(names, ", "),
        failures.contains(service)
            ? fmt::format("they are still there: {}; run this again", failures.at(service))
            : "they are removed now. Rotate what the shim's user on this host must not know"));
  return warnings;
}

}  // namespace cctl::ops
