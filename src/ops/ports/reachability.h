// Checks that new instances accept connections at the address that will be published. Health probes
// use loopback, so they also pass for a program that listens only there.
//
// This folder asks who can reach a port. A rollout asks in this order:
// 1. While an instance starts: where does it listen? (port_watch.h) If that differs from the
//    manifest, port_hint.h explains why it does not become ready.
// 2. Before it is published: does its published address accept a connection? (this file)
// 3. Does it listen on more addresses than it should, or on fewer? (exposure.h)
// 4. After the rollout: can the operator's machine reach the ports for visitors? (outside_check.h)
//
// firewall_advice.h finds the command that would open a port. Nothing here changes a firewall.
#pragma once

#include <map>
#include <set>
#include <string>
#include <vector>

#include "ops/core/operation.h"

namespace cctl::ops {

// The names of the ports that answer at all of these endpoints. A port on which only a leader
// listens is thus not among them. Call it before any instance stops.
std::set<std::string> answeringPorts(Operation& operation, const std::vector<Endpoint>& published);

// Returns the problem of each instance that is silent on a port on which the previous version
// answered. Any other silent port is a warning, once.
std::map<Placed, std::string> checkReachable(Operation& operation, const Manifest& manifest,
                                             const std::vector<Endpoint>& fresh,
                                             const std::set<std::string>& answering);

// For endpoints whose host has a new address. Returns a problem for each of `fresh` that refuses
// a connection on a port that still answers at its address in `published`.
std::map<InstanceId, std::string> checkNewAddresses(Operation& operation,
                                                    const std::vector<Endpoint>& published,
                                                    const std::vector<Endpoint>& fresh);
// `fresh`, in which those endpoints keep their published address.
std::vector<Endpoint> withWorkingAddresses(Operation& operation,
                                           const std::vector<Endpoint>& published,
                                           std::vector<Endpoint> fresh);

// The names of the ports that the manifest's routes lead to.
std::set<std::string> routedPorts(const Manifest& manifest);

// For a first deploy. Returns a problem for each instance if no proxy reaches a routed port of any
// of them, as behind a firewall.
std::map<Placed, std::string> checkReachableFromProxies(Operation& operation,
                                                        const Manifest& manifest,
                                                        const std::vector<Endpoint>& fresh);

}  // namespace cctl::ops
