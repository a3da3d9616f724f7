// Writes merged settings as YAML again.
#pragma once

#include <map>
#include <string>

#include "model/config/inventory.h"

namespace cctl {

// On one line.
std::string flowYaml(const Node& node);

// YAML that reads back as an equal node. With `origins`, a comment gives the file and line of each
// value that comes from another file than `root` does.
std::string writeYaml(const Node& root, bool origins = false);

// The manifest's source, with "(secret)" for the variables and `env` entries that `secrets` lists.
Node sourceWithoutSecrets(const Inventory& inventory, const Manifest& manifest);

// A copy of the inventory in one directory, without `extends` and `overrides`: the content of
// cluster.yaml, services/* and templates/* by relative path. It has the same spec digests. Local
// paths in cluster.yaml stay as they were written, and the files that they name are not included.
// Nor are the services of teams.
std::map<std::string, std::string> flattenInventory(const Inventory& whole);

}  // namespace cctl
