#include "model/config/ingress.h"

#include <nlohmann/json.hpp>

#include "base/json.h"
#include "model/config/inventory.h"
#include "model/config/json_node.h"
#include "model/core/host_paths.h"

namespace cctl {
namespace {

constexpr char kTrustedProxiesVar[] = "ingress_trusted_proxies";
constexpr char kAcmeDirectoryVar[] = "ingress_acme_directory";
constexpr char kHmacSecretVar[] = "ingress_acme_external_account";
constexpr char kHealthPathVar[] = "ingress_health_path";
constexpr char kProxyProtocolVar[] = "ingress_proxy_protocol";
constexpr char kHttp2Var[] = "ingress_http2";
constexpr char kMasterHostVar[] = "ingress_master_host";
constexpr char kMasterAddressVar[] = "ingress_master_address";
constexpr char kMasterCertVar[] = "ingress_master_cert";
constexpr char kMasterKeyVar[] = "ingress_master_key";

std::string proxySetting(const Manifest& manifest, const char* variable) {
  const auto found = manifest.vars.find(variable);
  if (manifest.service.str() != kIngressService || found == manifest.vars.end()) return "";
  return found->second.text();
}

}  // namespace

Node ingressManifest(const IngressSettings& settings, const std::optional<HttpRoute>& to_masters,
                     const Location& where) {
  Json manifest{{"service", kIngressService}, {"release", "none"}};
  for (const HostName& host : settings.hosts) manifest["place"]["hosts"].push_back(host.str());
  const std::string directory = paths::ingressDir(paths::rootOfDataDir("{{data_dir}}"));
  manifest["run"] = {kIngressProgram, "-W", "-db", "-C", directory, "-f", paths::kIngressConfig};
  // HAProxy gets these as the descriptors 3 and 4.
  manifest["ports"]["http"] = {{"port", 80}, {"socket", true}};
  manifest["ports"]["https"] = {{"port", 443}, {"socket", true}};
  manifest["health"]["ready"] = {{"http", "http:/"}, {"host", "127.0.0.1"}, {"status", 404}};
  manifest["restart"] = {{"backoff", "100ms..10s"}, {"limit", "none"}};
  manifest["reload"] = {{"signal", "USR2"}};
  manifest["stop"] = {{"signal", "USR1"}, {"target", "main"}};
  // Its clients do not follow the registry, so draining would only wait.
  manifest["upgrade"] = {{"order", "stop-first"}, {"drain", "0s"}};
  if (!settings.trusted_proxies.empty())
    manifest["vars"][kTrustedProxiesVar] = settings.trusted_proxies;
  if (settings.acme) manifest["vars"][kAcmeDirectoryVar] = settings.acme->directory;
  if (settings.acme && !settings.acme->hmac_secret.empty())
    manifest["vars"][kHmacSecretVar] = settings.acme->hmac_secret;
  if (!settings.health_path.empty()) manifest["vars"][kHealthPathVar] = settings.health_path;
  if (settings.proxy_protocol) manifest["vars"][kProxyProtocolVar] = true;
  if (settings.http2) manifest["vars"][kHttp2Var] = *settings.http2;
  if (to_masters) {
    manifest["vars"][kMasterHostVar] = to_masters->host;
    manifest["vars"][kMasterAddressVar] = to_masters->master;
    manifest["vars"][kMasterCertVar] = to_masters->cert_secret;
    manifest["vars"][kMasterKeyVar] = to_masters->key_secret;
  }
  return nodeAt(where, manifest);
}

std::vector<std::string> trustedProxiesOf(const Manifest& ingress) {
  std::vector<std::string> networks;
  if (const auto found = ingress.vars.find(kTrustedProxiesVar); found != ingress.vars.end())
    for (const Node& item : found->second.items()) networks.push_back(item.text());
  return networks;
}

std::string acmeDirectoryOf(const Manifest& ingress) {
  return proxySetting(ingress, kAcmeDirectoryVar);
}

std::string healthPathOf(const Manifest& ingress) { return proxySetting(ingress, kHealthPathVar); }

bool usesProxyProtocol(const Manifest& ingress) {
  return !proxySetting(ingress, kProxyProtocolVar).empty();
}

std::optional<bool> http2SettingOf(const Manifest& ingress) {
  const std::string value = proxySetting(ingress, kHttp2Var);
  return value.empty() ? std::nullopt : std::optional(value == "true");
}

void addRouteToMasters(Manifest& ingress) {
  const std::string host = proxySetting(ingress, kMasterHostVar);
  if (host.empty()) return;
  ingress.routes.push_back({.host = host,
                            .service = kIngressService,
                            .port = "master",
                            .cert_secret = proxySetting(ingress, kMasterCertVar),
                            .key_secret = proxySetting(ingress, kMasterKeyVar),
                            .master = proxySetting(ingress, kMasterAddressVar)});
  ingress.upgrade.errors.is_on = false;  // the masters' answers say nothing about a new proxy
}

std::vector<std::string> ingressSecretsOf(const Manifest& manifest) {
  std::vector<std::string> names{proxySetting(manifest, kHmacSecretVar)};
  for (const HttpRoute& route : manifest.routes)
    names.insert(names.end(), {route.cert_secret, route.key_secret, route.auth_secret});
  std::erase(names, "");
  return names;
}

}  // namespace cctl
