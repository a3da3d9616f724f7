#include "model/parse/read_consul.h"

#include <algorithm>

#include "model/parse/read_views.h"
#include "model/parse/reader.h"
#include "model/parse/schema.h"
#include "model/place/placement.h"

namespace cctl {
namespace {

Result<ConsulTarget> parseConsulTarget(std::string_view text) {
  const size_t colon = text.find(':');
  ConsulTarget target;
  CCTL_TRY(target.service, parseServiceName(text.substr(0, colon)));
  if (colon == std::string_view::npos) return target;
  target.port = text.substr(colon + 1);
  if (!isPartName(target.port))
    return fail(Code::kBadInput, "expected SERVICE or SERVICE:PORT, with the name of a port");
  return target;
}

ConsulNames readConsulNames(const Node& node, Problems& problems) {
  ConsulNames names;
  if (!MapReader(node, "cluster:consul.names", problems).ok()) return names;
  for (const Node::Member& member : node.members()) {
    const std::string what = "consul.names." + printable(member.key);
    const auto target = readParsed(member.value, what, parseConsulTarget, problems);
    if (member.key.empty() || member.key.find_first_of("/ ") != std::string::npos)
      problems.add(member.value.where(), what + ": this cannot be a name in Consul's API",
                   "write it without slashes and spaces");
    else if (target && !names.emplace(toLowerAscii(member.key), *target).second)
      problems.add(member.value.where(), what + ": another name differs only in case",
                   "remove one, because Consul ignores case");
  }
  return names;
}

void checkHasAgents(const Inventory& inventory, const Manifest& manifest,
                    const std::vector<HostName>& agents, Problems& warnings) {
  if (std::ranges::count(manifest.depends_on, ServiceName(kConsulService)) == 0) return;
  for (const HostName& host : eligibleHosts(inventory, manifest))
    if (std::ranges::count(agents, host) == 0)
      return warnings.add(manifest.place.where,
                          fmt::format("place: {} needs {}, which does not run on {}",
                                      manifest.service, kConsulService, host),
                          "add that host to `consul.hosts`");
}

}  // namespace

ConsulSettings readConsul(const Node& node, const Inventory& inventory, Problems& problems) {
  ConsulSettings consul;
  MapReader map(node, "cluster:consul", problems);
  if (const Node* hosts = map.require("hosts", "`hosts: all`")) {
    const size_t before = problems.size();
    consul.hosts = readHostsOrGroups(*hosts, "consul.hosts", inventory, problems);
    if (consul.hosts.empty() && problems.size() == before)
      problems.add(hosts->where(), "consul.hosts: this selects no host", "name a host or a group");
  }
  if (const Node* names = map.find("names")) consul.names = readConsulNames(*names, problems);
  map.finish();
  return consul;
}

// These are no errors, because the masters' copy of the inventory may lack a new service.
void checkConsul(const Inventory& inventory, Problems& warnings) {
  if (!inventory.consul) return;
  for (const auto& [name, manifest] : inventory.services)
    checkHasAgents(inventory, manifest, inventory.consul->hosts, warnings);
  for (const auto& [name, target] : inventory.consul->names) {
    const Location& where = inventory.source.find("consul")->find("names")->where();
    const std::string what = "consul.names." + printable(name);
    const auto manifest = inventory.service(target.service.str());
    if (!manifest)
      warnings.add(where, fmt::format("{}: {}", what, manifest.error().message));
    else if (!target.port.empty() && (*manifest)->findPort(target.port) == nullptr)
      warnings.add(where, fmt::format("{}: {} has no port {}", what, target.service, target.port),
                   "name one of its `ports`");
  }
}

}  // namespace cctl
