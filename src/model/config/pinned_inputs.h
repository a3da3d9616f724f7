// Variables and templates are shared between services, but a command about one service must not
// change what a pipeline deploys for another. The masters' bundle therefore pins, for each service,
// the inputs that differ from the shared ones.
//
// An input is named "templates/FILE", "vars/NAME", "groups/GROUP/NAME" or "hosts/HOST/NAME". Its
// value is the file's text or the variable's YAML, and nullopt if the variable is not set there.
// "secrets/NAME" keeps a variable hidden, and "members/GROUP/HOST" keeps a host in a group.
// "granted/PROCESS/VALUE" is a value that the operator's manifest used, and that a job has dropped
// since.
#pragma once

#include "model/config/inventory.h"
#include "model/render/value_uses.h"

namespace cctl {

// What a service or application needs pinned in `shared` to have the inputs that it has in
// `source`. Hosts and groups that `source` lacks have their shared variables.
PinnedInputs findPins(const Inventory& source, const Inventory& shared, const ServiceName& name);
// The inventory as this service or application sees it.
Inventory withPins(Inventory inventory, const ServiceName& name);

// What the last manifest from an operator gave each process of the application.
using Grants = std::map<ServiceName, ValueNames>;
Grants grantsOf(const Inventory& inventory, const ServiceName& name);
// The pins that keep those of `grants` which `inventory` no longer uses.
PinnedInputs pinGrants(const Inventory& inventory, const Grants& grants);

// The files in templates/ that a service or application uses.
std::set<std::string> templatesOf(const Inventory& inventory, const ServiceName& name);

}  // namespace cctl
