// The backends of HAProxy's config, and the names by which commands address them. Pure.
#pragma once

#include <map>
#include <set>
#include <string>

#include "protocol/ingress.h"

namespace cctl::shim {

// The instances behind one port of a service. Routes with different options share a pool, but
// have a backend each.
struct ServerPool {
  std::set<std::string> targets{};  // ADDRESS:PORT
  bool is_stopped = false;
  std::set<std::string> set_aside{};  // the names of those that get no new requests
  bool ends_others = false;           // the sessions of the servers that have left it
};
using ProxyServers = std::map<std::string, ServerPool>;  // by proxyPoolName()
using ProxyTexts = std::map<std::string, std::string>;   // users and pages, by digest

// HAProxy has no queue for a backend without servers. Requests then go to this backup server, whose
// TLS handshake always fails. HAProxy picks a server again each second, and has sent nothing yet.
inline constexpr char kWaitingServer[] = "waiting";
// The other backup server, which a request tries in between. Its socket exists only once a reload
// has replaced the worker, and leads to the new one, which knows the current endpoints.
inline constexpr char kSuccessorServer[] = "successor";

std::string proxyPoolName(const protocol::IngressRoute& route);
std::string proxyRouteKey(const protocol::IngressRoute& route);  // of its counters

// The name says which servers the backend needs, so they can follow the endpoints even while
// HAProxy runs the config of another table.
std::string proxyBackendName(const protocol::IngressRoute& route);
std::string poolOfBackend(const std::string& backend);
bool isStickyBackend(const std::string& backend);
std::string proxyServerOptions(const std::string& backend);
// A server is named after its address, so that no connection outlives a change of address.
std::string proxyServerName(std::string target);

// The section without its servers.
std::string backendRules(const protocol::IngressTable& table, const protocol::IngressRoute& route,
                         const ProxyTexts& texts);
struct BackupAddresses {
  std::string waiting;  // a listener of this proxy without TLS
  std::string successor;
};
std::string backendServers(const std::string& backend, const ServerPool& pool,
                           const BackupAddresses& backups);

}  // namespace cctl::shim
