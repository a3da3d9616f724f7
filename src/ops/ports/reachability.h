// Checks that new instances accept connections at the address that will be published. Health
// probes use loopback, so they also pass for a program that listens only there.
#pragma once

#include <map>
#include <set>
#include <string>
#include <vector>

#include "ops/core/operation.h"

namespace cctl::ops {

// The names of the ports that answer at all of these endpoints, so not one on which only a leader
// listens. Call it before any instance stops.
std::set<std::string> answeringPorts(Operation& operation, const std::vector<Endpoint>& published);

// Returns the problem of each instance that is silent on a port on which the previous version
// answered. Any other silent port is a warning, once.
std::map<Placed, std::string> checkReachable(Operation& operation, const Manifest& manifest,
                                             const std::vector<Endpoint>& fresh,
                                             const std::set<std::string>& answering);

// The names of the ports that the manifest's routes lead to.
std::set<std::string> routedPorts(const Manifest& manifest);

// For a first deploy. Returns a problem for each instance if no proxy reaches a routed port of any
// of them, as behind a firewall.
std::map<Placed, std::string> checkReachableFromProxies(Operation& operation,
                                                        const Manifest& manifest,
                                                        const std::vector<Endpoint>& fresh);

}  // namespace cctl::ops
