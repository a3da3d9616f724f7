#include "model/config/limits.h"

#include <algorithm>
#include <nlohmann/json.hpp>
#include <set>

#include "model/config/spec.h"
#include "model/core/endpoint.h"
#include "model/core/utf8.h"
#include "model/place/placement.h"

namespace cctl {
namespace {

constexpr size_t kPackedBytesPerEndpoint = 12;
constexpr size_t kPackedBytesPerPort = 6;

const Location& locationOfKey(const Manifest& manifest, std::string_view key) {
  const Node* node = manifest.source.find(key);
  return node != nullptr ? node->where() : manifest.where;
}

size_t countPorts(const Manifest& manifest, bool (*test)(const Port&)) {
  return static_cast<size_t>(std::count_if(manifest.ports.begin(), manifest.ports.end(), test));
}

void checkSocketCount(const Manifest& manifest, Problems& problems) {
  const size_t sockets = countPorts(manifest, [](const Port& port) { return port.socket; });
  if (sockets > kMaxPassedSockets)
    problems.add(locationOfKey(manifest, "ports"),
                 fmt::format("ports: {} ports have socket: true, and the limit is {}", sockets,
                             kMaxPassedSockets),
                 "let the service bind some of them itself");
}

void checkPortPool(const Inventory& inventory, const Manifest& manifest, Problems& problems) {
  const size_t hosts = eligibleHosts(inventory, manifest).size();
  if (hosts == 0) return;
  const size_t per_host =
      (static_cast<size_t>(instanceCount(inventory, manifest)) + hosts - 1) / hosts;
  const size_t needed =
      per_host * countPorts(manifest, [](const Port& port) { return port.isAuto(); });
  if (needed > inventory.ports.size())
    problems.add(
        locationOfKey(manifest, "ports"),
        fmt::format("ports: the instances on one host need {} auto ports, and the pool "
                    "{}-{} has {}",
                    needed, inventory.ports.first, inventory.ports.last, inventory.ports.size()),
        "widen ports in cluster.yaml");
}

// Empty if the shim can write this path.
std::string configPathProblem(const std::string& path, const std::set<std::string>& all) {
  if (path.size() > kMaxConfigPathBytes)
    return fmt::format("is longer than {} bytes", kMaxConfigPathBytes);
  if (static_cast<size_t>(std::count(path.begin(), path.end(), '/')) >= kMaxConfigPathDepth)
    return fmt::format("is more than {} levels deep", kMaxConfigPathDepth);
  if (path.size() - (path.rfind('/') + 1) > kMaxConfigNameBytes)
    return fmt::format("has a file name longer than {} bytes", kMaxConfigNameBytes);
  if (path.find_first_of("\t\r\n") != std::string::npos) return "contains a tab or a line break";
  for (size_t at = path.find('/'); at != std::string::npos; at = path.find('/', at + 1))
    if (all.contains(path.substr(0, at)))
      return fmt::format("needs the directory {}, which is also a config file", path.substr(0, at));
  return {};
}

void checkConfigPaths(const Manifest& manifest, Problems& problems) {
  std::set<std::string> paths;
  for (const ConfigFile& file : manifest.config)
    if (!file.path.empty()) paths.insert(file.path);
  for (const ConfigFile& file : manifest.config)
    if (const std::string problem = configPathProblem(file.path, paths); !problem.empty())
      problems.add(file.where,
                   fmt::format("config.path: \"{}\" {}", printable(file.path, 60), problem),
                   "choose another path");
}

void checkSpecSize(const Inventory& inventory, const Manifest& manifest, Problems& problems) {
  // The spec is JSON and travels as a JSON string, so its texts are escaped twice.
  const size_t size = dumpJson(Json(canonicalSpec(inventory, manifest, Version("1")))).size();
  if (size > kMaxPayloadBytes)
    problems.add(locationOfKey(manifest, "config"),
                 fmt::format("the manifest and its config files take {} bytes as JSON, and the "
                             "limit is {}",
                             size, kMaxPayloadBytes),
                 "move large files into the release");
}

}  // namespace

void checkServiceLimits(const Inventory& inventory, const Manifest& manifest, Problems& problems) {
  checkSocketCount(manifest, problems);
  checkPortPool(inventory, manifest, problems);
  checkConfigPaths(manifest, problems);
  checkSpecSize(inventory, manifest, problems);
  // The shortest version and address; a deploy repeats the check with the real ones.
  if (auto problem = checkEndpointSize(inventory, manifest, Version("1"), "1.1.1.1"))
    problems.add(std::move(*problem));
}

std::optional<Problem> checkEndpointSize(const Inventory& inventory, const Manifest& manifest,
                                         const Version& version, const std::string& address) {
  const std::vector<HostName> hosts = eligibleHosts(inventory, manifest);
  if (hosts.empty()) return std::nullopt;
  const auto count = static_cast<size_t>(instanceCount(inventory, manifest));
  Endpoint largest;
  largest.instance = {manifest.service, static_cast<int>(count) - 1};
  largest.version = version;
  largest.primary_probe = manifest.primary_probe;
  largest.state = EndpointState::kUnhealthy;  // the longest state name
  for (const Port& port : manifest.ports)
    largest.ports[port.name] = port.fixed.value_or(inventory.ports.last);
  const size_t own_bytes = dumpJson(toJson(largest)).size() + 1;  // with its comma
  // Compression removes all that repeats. This bounds the rest, even for random host names.
  const size_t own_packed =
      kPackedBytesPerEndpoint +
      kPackedBytesPerPort * countPorts(manifest, [](const Port& port) { return port.isAuto(); });
  const auto most_with = [&](size_t bytes_of_host) {
    return std::min((kMaxEndpointBytes - 1) / (own_bytes + bytes_of_host),
                    kMaxPackedEndpointBytes / (own_packed + bytes_of_host));
  };
  // Most services fit on any hosts, and need no look at each.
  constexpr size_t kLongestNameAndAddress = 128;
  if (count <= most_with(kLongestNameAndAddress + address.size())) return std::nullopt;
  size_t host_bytes = 0;
  for (const HostName& name : hosts) {
    const Host* host = inventory.findHost(name);
    const size_t ip =
        (host != nullptr ? host->publishedAddress().value_or(address) : address).size();
    host_bytes = std::max(host_bytes, name.str().size() + ip);
  }
  const size_t most = most_with(host_bytes);
  if (count <= most) return std::nullopt;
  return Problem{manifest.place.where,
                 fmt::format("place: the endpoints of {} instances may not fit into the registry, "
                             "given their ports and the length of the hosts' names",
                             count),
                 fmt::format("run at most {} instances, or split the service", most)};
}

}  // namespace cctl
