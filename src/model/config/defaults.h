// What a manifest's omitted keys mean, where that is more than one fixed value.
//
// An inventory always has the current defaults. A stored spec keeps those with which it was
// deployed, so an upgrade of clusterctl changes no service, and a rollback restores what ran.
#pragma once

#include <map>
#include <string>

#include "model/config/inventory.h"

namespace cctl {

// The masters, the ingress and the Consul agent, which some defaults leave out.
bool isBuiltIn(const ServiceName& service);

// Whether this port of a container admits only the cluster's hosts, if it is on a public address
// and links or routes lead to the service.
bool isGuardedPort(const Manifest& manifest, const Port& port);

// Whether its account gets HOME, TMPDIR and its low ports, on a host that can create accounts.
bool hasOwnHome(const Manifest& manifest);
// Whether `basic` applies to its account only because no key says anything else.
bool hasDefaultSandbox(const Manifest& manifest);
// The level on a host that can create accounts.
Sandbox sandboxOf(const Manifest& manifest);
// The manifest without those defaults. They wait until its processes are replaced anyway.
Manifest withoutSandboxDefaults(Manifest manifest);

// Call it once all written keys are read.
void applyDefaults(Manifest& manifest);
// Fills Manifest::default_on_change, which depends on the templates.
void applyDefaultReactions(Manifest& manifest, const std::map<std::string, Template>& templates);

}  // namespace cctl
