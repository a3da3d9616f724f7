// The routes and certificates of the ingress on a host (PROTOCOL.md, "Ingress").
#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "protocol/declare.h"

namespace cctl::protocol {

// Keys, certificates, users and pages are stored secrets of this name, which is no service, so that
// nothing prunes them. Each has the one value kPemValue, and is stored under the digest of that.
constexpr char kIngressSecrets[] = "clusterctl-certificates";
constexpr char kPemValue[] = "pem";

struct RouteOptions {
  bool sticky = false;
  bool h2c = false;
  Millis timeout{0};
  std::string redirect_to{};
  bool basic_auth = false;  // without `users`, nobody gets in
  std::string users{};      // the digest of a stored secret
  std::string page{};       // the same
  std::string master{};     // the loopback ADDRESS:PORT that replaces the endpoints
  bool operator==(const RouteOptions&) const = default;
};

struct IngressRoute {
  std::string host;
  std::string path;
  std::string service;
  std::string port;
  bool https = false;  // plain HTTP is redirected
  RouteOptions options{};
  bool operator==(const IngressRoute&) const = default;
};

struct IngressTable {
  std::vector<IngressRoute> routes{};
  std::vector<std::string> trusted_proxies{};
  std::string thumbprint{};                           // of the ACME account; may be empty
  std::map<std::string, std::string> certificates{};  // host name → digest of a stored secret
  std::vector<std::string> secrets{};                 // the digests of all that the host must keep
  std::string health_path{};
  bool proxy_protocol = false;
  std::vector<std::string> stopped{};  // the services for which no request waits
  bool operator==(const IngressTable&) const = default;
};
std::string digestOfTable(const IngressTable& table);

constexpr int kIngressTableFormat = 4;

constexpr char kHttp2On[] = "on";
constexpr char kHttp2Off[] = "off";    // except for the host names of h2c routes
constexpr char kHttp2Auto[] = "auto";  // off if the host's HAProxy hides cut answers

// The only name in the default certificate.
constexpr char kDefaultCertificateName[] = "default.invalid";

// How a proxy accepts connections.
struct IngressListener {
  std::string http2 = kHttp2On;
  std::string default_certificate{};  // with its key; in a put, empty keeps the host's own
  bool operator==(const IngressListener&) const = default;
};

struct IngressRequest {};
struct IngressStatus {
  std::string table;                 // its digest; a host begins with the empty table
  std::vector<std::string> secrets;  // the digests of those that the host has
  bool has_proxy = false;            // the host has an instance of the ingress
  bool busy = false;                 // a change has not reached the proxy yet
  std::string problem;               // why the proxy does not match the table
  int format = 1;                    // the newest that the shim knows
  std::string http2{};               // empty if the shim knows no IngressListener
  bool has_default_certificate = false;
  std::map<std::string, std::string> flaws{};  // of the running HAProxy's version, with their cures
};

// kConflict unless the host has the table with the digest `replaces`, or already has the new one.
struct IngressPutRequest {
  std::string replaces;
  IngressTable table;
  std::optional<IngressListener> listener{};
};  // → Empty
IngressListener listenerAfter(const IngressPutRequest& request, IngressListener stored);

CCTL_DECLARE_REQUEST(IngressRequest);
CCTL_DECLARE_REQUEST(IngressPutRequest);
CCTL_DECLARE_REPLY(IngressStatus);
CCTL_DECLARE_REPLY(IngressTable);
CCTL_DECLARE_REPLY(IngressListener);

}  // namespace cctl::protocol
