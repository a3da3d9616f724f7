// HAProxy's config for a table of routes. Pure.
#pragma once

#include <map>
#include <set>
#include <string>
#include <vector>

#include "model/core/endpoint.h"
#include "protocol/ingress.h"
#include "shim/ingress/proxy_backends.h"
#include "shim/links/link_rules.h"

namespace cctl::shim {

// kBadInput if a value could be more than text in the config. All other functions rely on this.
[[nodiscard]] Result<void> checkIngressTable(const protocol::IngressTable& table);

std::string proxyCertificateFile(const std::string& host);  // relative to paths::ingressDir()
struct ProxyCertificate {
  std::string pem{};  // the chain and the key
  bool needs_http2 = false;
  bool operator==(const ProxyCertificate&) const = default;
};
// Its line in paths::kIngressCertificateList.
std::string certificateListLine(const std::string& host, const ProxyCertificate& certificate);

struct RouteTargets {
  std::set<std::string> targets;  // the ready endpoints, or else the unhealthy ones
  std::string problem;            // an endpoint lacks the route's port
  std::vector<Destination> ready;
};
RouteTargets targetsOfRoute(const protocol::IngressRoute& route,
                            const std::vector<Endpoint>& endpoints);

// Has BACKEND/SERVER in each answer at paths::kIngressVisitSocket.
inline constexpr char kVisitedServerHeader[] = "X-Clusterctl-Server";

struct ProxyConfig {
  std::string text;
  // A digest of everything but the servers and the node. Configs with the same stamp need no
  // reload.
  std::string stamp;
};
struct ProxyAccount {
  unsigned uid = 0;  // 0: the workers keep the user that starts HAProxy, and have no chroot
  unsigned gid = 0;
  uint64_t most_files = 4096;  // the hard limit that HAProxy inherits
};
ProxyConfig proxyConfig(const protocol::IngressTable& table, const ProxyServers& servers,
                        ProxyAccount workers, const ProxyTexts& texts = {},
                        const std::string& node = "first",
                        const protocol::IngressListener& listener = {});
// The socket of kSuccessorServer, in paths::kIngressJail. See ProxyWorkers for `node`.
std::string successorLinkOf(const std::string& node);
// For `haproxy -c`, which binds nothing, but fails on a descriptor that it does not have.
std::string withoutPassedSockets(std::string text);
// Empty unless the text is a complete config.
std::string stampOfProxyConfig(std::string_view text);

}  // namespace cctl::shim
