// The names of services as other software reads them (PROTOCOL.md, "Views"). Pure.
#pragma once

#include <string>
#include <vector>

#include "model/core/endpoint.h"
#include "protocol/host_settings.h"

namespace cctl::shim {

// A service as this host shows it.
struct ShownService {
  std::string service;
  std::vector<Endpoint> endpoints;
};

// Reads the result of Names::shown(), and skips invalid entries.
std::vector<Endpoint> parseShownEndpoints(const std::string& text);

// The whole file of a view that has one (all but HAProxy's).
std::string viewText(const protocol::View& view, const std::string& cluster,
                     const std::vector<ShownService>& services);

// Whether the content of a file can be that of a view, of any kind and any time; nobody else's is
// written over.
bool isViewText(const std::string& text);

// Where the view's port of an endpoint is. The only one is meant whatever its name: while a port is
// renamed, instances have one name or the other. 0: none of several has that name.
uint16_t portFor(const protocol::View& view, const Endpoint& endpoint);

// Who is not shown for want of the view's port, in words; "" for a view of all services, some of
// which have no ports.
std::string missingPort(const protocol::View& view, const std::vector<ShownService>& services);

// "10.0.0.1:80", "[2001:db8::1]:80"
std::string hostPort(const std::string& address, uint16_t port);

}  // namespace cctl::shim
