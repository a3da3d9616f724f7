// `ingress` in cluster.yaml, and the service that is generated from it.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "model/config/manifest.h"

namespace cctl {

struct Inventory;

// Exists only if the operator has accepted the authority's terms.
struct AcmeSettings {
  std::string directory = "https://acme-v02.api.letsencrypt.org/directory";
  std::string email{};
  std::string ca_file{};  // empty: the system's root certificates
  // Of `external_account`; both are empty without it.
  std::string key_id{};
  std::string hmac_secret{};  // the name of a secret of the cluster
};

struct IngressSettings {
  std::vector<HostName> hosts{};
  std::vector<std::string> trusted_proxies{};
  std::optional<AcmeSettings> acme{};
  std::string health_path{};
  bool proxy_protocol = false;
  std::optional<bool> http2{};
};

// The manifest of kIngressService. Problems with it are reported at `where`.
Node ingressManifest(const IngressSettings& settings, const std::optional<HttpRoute>& to_masters,
                     const Location& where);

// The manifest carries these settings, so that they change only when it is deployed.
std::vector<std::string> trustedProxiesOf(const Manifest& ingress);
std::string acmeDirectoryOf(const Manifest& ingress);  // empty without `acme`
std::string healthPathOf(const Manifest& ingress);
bool usesProxyProtocol(const Manifest& ingress);
std::optional<bool> http2SettingOf(const Manifest& ingress);
// Gives it the route of `serve.route`. The masters' own service cannot have that route: its stored
// secrets are the inventory bundle, which leaves no place for a certificate.
void addRouteToMasters(Manifest& ingress);

// The names of the secrets that the ingress reads from this service.
std::vector<std::string> ingressSecretsOf(const Manifest& manifest);

}  // namespace cctl
