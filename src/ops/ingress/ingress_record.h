// The register `ingress`: the deployed routes and the state of their certificates. It names keys
// only by the digests under which hosts store them.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "model/core/route.h"
#include "registry/register.h"

namespace cctl::ops {

struct StoredCertificate {
  std::string secret{};  // empty: there is none
  WallTime not_before{};
  WallTime not_after{};
  bool operator==(const StoredCertificate&) const = default;
};

// The attempts to get the next certificate for a host name.
struct CertificateOrder {
  std::string url{};  // of an order in progress, so that a successor can complete it
  std::string key{};  // the secret for that order
  int failures = 0;
  std::string error{};
  WallTime since{};  // of the first failure, or else of the route
  WallTime retry_at{};
  WallTime allowed_at{};  // by the authority; version 0.3.0 does not record it
  bool operator==(const CertificateOrder&) const = default;
};

struct IssuedCertificate {
  StoredCertificate current{};
  std::string directory{};  // of the authority that issued it
  CertificateOrder order{};
  bool operator==(const IssuedCertificate&) const = default;
};

struct IngressRecord {
  std::map<std::string, std::string> specs;  // service → the spec that its routes were read from
  std::vector<HttpRoute> routes;             // of two with the same address, the first counts
  // Address → the service that gets the route once it is ready. Until then its owner keeps it.
  std::map<std::string, std::string> passing;
  std::vector<std::string> trusted_proxies;
  std::string directory;  // empty: nothing is ordered
  std::string account;    // the secret with the account's key
  std::string thumbprint;
  std::map<std::string, IssuedCertificate> issued;    // by host name
  std::map<std::string, StoredCertificate> provided;  // by host name, from `route.tls`
  std::vector<std::string> keepers;                   // the hosts that may have secrets; sorted
  std::map<std::string, std::string> faults;          // host → why it is not up to date
  std::map<std::string, std::string> unread;          // service → why its routes are not
  std::string health_path;
  bool proxy_protocol = false;
  std::optional<bool> http2;
  bool has_auto_http2 = false;  // the default of an ingress that 0.7.0 or newer has created
  std::vector<std::string>
      plain;  // host names that keep serving HTTP until they have a certificate
  std::vector<std::string> stopped;  // services with a route, of which no instance should run
  std::vector<HttpRoute> guards;     // routes with `basic_auth` whose rollout has not ended
  std::map<std::string, std::string> texts;  // usersKey() or pageKey() → a secret
  bool operator==(const IngressRecord&) const = default;
};

[[nodiscard]] Result<IngressRecord> readIngressRecord(registry::Registers& registers);

// Calls `edit` again if another writer was faster. Writes nothing if it changes nothing.
[[nodiscard]] Result<IngressRecord> editIngressRecord(
    registry::Registers& registers, const std::function<Result<void>(IngressRecord&)>& edit);

}  // namespace cctl::ops
