// Finds the uses of secrets that cannot work.
#pragma once

#include "model/config/inventory.h"

namespace cctl {

// Backups, routes, alerts and the registry need one value for all hosts.
void checkSecretsOfHosts(const Inventory& inventory, Problems& problems);

// A tag inside a variable is never rendered, so the program would get the tag for the secret.
void checkSecretTagsInVariables(const Inventory& inventory, Problems& problems);

}  // namespace cctl
