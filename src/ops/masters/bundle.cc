#include "ops/masters/bundle.h"

#include <algorithm>
#include <nlohmann/json.hpp>

#include "base/digest.h"
#include "base/file.h"
#include "base/json.h"
#include "model/core/host_paths.h"
#include "model/parse/flatten.h"
#include "model/parse/load.h"
#include "ops/etcd/etcd_cluster.h"
#include "protocol/frame.h"
#include "transport/known_hosts.h"
#include "transport/ssh_config.h"

namespace cctl::ops {
namespace {

constexpr char kBundleFormat[] = "1";
constexpr char kBundledEtcdPassword[] = "etcd-password";
// The rest of the request that carries it must fit into the frame too.
constexpr size_t kLargestBundle = protocol::kMaxJsonPayload - (64u << 10);

// The paths of the local files that a master reads, by their names in a bundle.
template <typename SomeInventory>
auto localFilesOf(SomeInventory& inventory) {
  std::map<std::string, decltype(&inventory.releases)> files;
  files["allowed-signers"] = &inventory.sign_off.allowed_signers;
  if (inventory.ingress && inventory.ingress->acme)
    files["acme-ca"] = &inventory.ingress->acme->ca_file;
  if (inventory.serve.tls) {
    files[kBundledTlsCert] = &inventory.serve.tls->cert;
    files[kBundledTlsKey] = &inventory.serve.tls->key;
  }
  if (inventory.etcd) {
    files["etcd-ca"] = &inventory.etcd->ca_file;
    files["etcd-cert"] = &inventory.etcd->cert_file;
    files["etcd-key"] = &inventory.etcd->key_file;
  }
  for (size_t i = 0; i < inventory.leader_alerts.size(); ++i)
    if (auto* webhook = std::get_if<WebhookTarget>(&inventory.leader_alerts[i].target))
      files[fmt::format("webhook-ca-{}", i)] = &webhook->ca_file;
  std::erase_if(files, [](const auto& one) { return one.second->empty(); });
  return files;
}

std::string encodeRoutes(const MasterRoutes& routes) {
  Json json = Json::object();
  for (const auto& [host, route] : routes)
    json[host.str()] = {{"user", route.user},           {"address", route.address},
                        {"port", route.port},           {"host_key", route.host_key},
                        {"published", route.published}, {"stamp", route.stamp}};
  return dumpJson(json);
}

Result<std::string> bundleEntry(const Bundle& bundle, const std::string& name) {
  const auto found = bundle.find(name);
  if (found == bundle.end()) return fail(Code::kCorrupt, "the inventory bundle lacks {}", name);
  return found->second;
}

// Replaces the operator's SSH settings. A host without a route has no known key, and is refused.
void applyRoutes(Inventory& inventory, const MasterRoutes& routes, const std::string& known_hosts,
                 const std::string& key_file) {
  for (auto& [name, host] : inventory.hosts) {
    SshSettings ssh;
    ssh.connect_timeout = host.ssh.connect_timeout;
    ssh.identity_file = key_file;
    ssh.known_hosts = known_hosts;
    ssh.config_file = "none";
    ssh.engine = SshEngine::kBuiltin;
    ssh.user = host.ssh.user;
    ssh.port = host.ssh.port;
    if (const auto route = routes.find(name); route != routes.end()) {
      ssh.user = route->second.user;
      ssh.port = route->second.port;
      host.address = route->second.address;
      host.advertise = route->second.published;
    }
    host.ssh = std::move(ssh);
  }
}

// A bundle from version 0.2.0 has no password, and the master then keeps the one that it has.
Result<void> unpackEtcdPassword(const Bundle& bundle, const std::string& directory,
                                Inventory& inventory) {
  const std::string path = paths::join(directory, kBundledEtcdPassword);
  if (!inventory.etcd || !inventory.etcd->password) return removeTree(path);
  if (const auto password = bundleEntry(bundle, kBundledEtcdPassword);
      password && readFile(path) != *password)
    CCTL_CHECK(replaceFile(path, *password, 0600));
  if (exists(path)) inventory.etcd->password = bundledEtcdPassword(path);
  return {};
}

}  // namespace

Result<Bundle> makeBundle(const Inventory& inventory, const MasterRoutes& routes,
                          const CancelToken* cancel) {
  Bundle bundle{{"format", kBundleFormat}, {"routes", encodeRoutes(routes)}};
  for (auto& [path, text] : flattenInventory(inventory))
    bundle["inventory/" + path] = std::move(text);
  for (const auto& [name, path] : localFilesOf(inventory)) {
    auto text = readFile(ssh::expandTilde(*path, ssh::homeDirectory()), kLargestBundle);
    if (!text)
      return fail(Code::kBadInput, "the masters need a file that cluster.yaml names: {}",
                  text.error().message);
    bundle["files/" + name] = std::move(*text);
  }
  if (inventory.registry_engine == RegistryEngine::kEtcd && inventory.etcd->password) {
    CCTL_TRY(bundle[kBundledEtcdPassword], etcdOptionsOf(inventory, cancel).password());
  }
  if (const size_t size = dumpJson(Json(bundle)).size(); size > kLargestBundle)
    return fail(Code::kBadInput,
                "the inventory has {} bytes, and installed masters accept at most {}; move large "
                "templates into releases",
                size, kLargestBundle);
  return bundle;
}

std::string bundleDigest(const Bundle& bundle) { return sha256Hex(dumpJson(Json(bundle))); }

Bundle localEntriesOf(Bundle bundle) {
  std::erase_if(bundle, [](const auto& one) {
    return !one.first.starts_with("files/") && one.first != kBundledEtcdPassword;
  });
  return bundle;
}

Result<Inventory> inventoryOfBundle(const Bundle& bundle) {
  CCTL_TRY(Inventory inventory, loadInventoryOrError(MemoryFiles(bundle), "inventory"));
  inventory.bundle = bundleDigest(bundle);
  CCTL_TRY(const Json pinned, parseJson(bundleEntry(bundle, kBundledPins).value_or("{}")));
  for (const auto& [name, pins] : pinned.items())
    for (const auto& [key, text] : pins.items())
      inventory.pinned[ServiceName(name)][key] =
          text.is_string() ? std::optional(text.get<std::string>()) : std::nullopt;
  return inventory;
}

Result<MasterRoutes> routesOf(const Bundle& bundle) {
  if (bundleEntry(bundle, "format").value_or("") != kBundleFormat)
    return fail(Code::kRefused,
                "a newer clusterctl wrote the inventory bundle; run its 'serve --install'");
  CCTL_TRY(const std::string text, bundleEntry(bundle, "routes"));
  CCTL_TRY(const Json json, parseJson(text));
  MasterRoutes routes;
  try {
    for (const auto& [host, one] : json.items())
      routes[HostName(host)] = {one.at("user"),     one.at("address"),   one.at("port"),
                                one.at("host_key"), one.at("published"), one.at("stamp")};
  } catch (const std::exception& error) {
    return fail(Code::kCorrupt, "the routes of the inventory bundle: {}", jsonProblem(error));
  }
  return routes;
}

Result<void> checkReachesRegistry(const Inventory& inventory, const MasterRoutes& routes) {
  std::vector<HostName> lacking = inventory.registry_hosts;
  std::erase_if(lacking, [&](const HostName& host) { return routes.contains(host); });
  // With etcd, a master needs hosts only to fetch the next bundle.
  if (inventory.registry_engine == RegistryEngine::kEtcd
          ? !routes.empty()
          : lacking.size() * 2 < inventory.registry_hosts.size())
    return {};
  return fail(Code::kRefused,
              "the masters would have no login for {}, and could not use the registry; run "
              "'clusterctl sync'",
              fmt::join(lacking, ", "));
}

Result<Inventory> unpackBundle(const Bundle& bundle, const std::string& directory,
                               const std::string& key_file) {
  CCTL_TRY(const MasterRoutes routes, routesOf(bundle));
  CCTL_TRY(Inventory inventory, inventoryOfBundle(bundle));
  CCTL_CHECK(checkReachesRegistry(inventory, routes));
  CCTL_CHECK(makeDirs(directory, 0700));
  for (const auto& [name, path] : localFilesOf(inventory)) {
    CCTL_TRY(const std::string text, bundleEntry(bundle, "files/" + name));
    *path = paths::join(directory, name);
    if (readFile(*path) != text) CCTL_CHECK(replaceFile(*path, text, 0600));
  }
  CCTL_CHECK(unpackEtcdPassword(bundle, directory, inventory));
  std::string lines;
  for (const auto& [host, route] : routes)
    lines += fmt::format("{} {}\n", ssh::knownHostsName(route.address, route.port), route.host_key);
  const std::string known_hosts = paths::join(directory, "known_hosts");
  // A master must be able to restart on a full disk.
  if (readFile(known_hosts) != lines) CCTL_CHECK(replaceFile(known_hosts, lines, 0600));
  applyRoutes(inventory, routes, known_hosts, key_file);
  inventory.directory = directory;
  inventory.releases = paths::join(directory, "releases");
  return inventory;
}

}  // namespace cctl::ops
