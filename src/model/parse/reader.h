// The two kinds of file of an inventory, each read by itself; what depends on several files is
// checked in check.h.
#pragma once

#include <optional>

#include "model/config/inventory.h"
#include "model/config/manifest.h"
#include "model/core/node.h"
#include "model/core/problem.h"

namespace cctl {

// A service manifest. What was wrong is in `problems`; the value is then incomplete, and nullopt
// when it does not even have a name.
std::optional<Manifest> readManifest(const Node& node, Problems& problems,
                                     Defaults defaults = Defaults::kCurrent);

// cluster.yaml, after load.h has applied `extends` and `overrides`. Fields that were wrong keep
// their defaults. `directory` is that of the file.
void readCluster(const Node& node, const std::string& directory, Inventory& inventory,
                 Problems& problems);

// Names of variables, labels and ports: they are parts of dotted names in templates.
bool isPartName(std::string_view text);

// `vars`: names to values of any kind.
Vars readVars(const Node& node, std::string_view what, Problems& problems);

bool isEnvironmentName(std::string_view text);

// Relative, without "." and ".." parts, without a trailing slash.
bool isPathBelow(std::string_view path);

std::optional<TemplateText> readTemplateText(const Node& node, std::string_view what,
                                             Problems& problems);

// A program and its arguments.
std::vector<TemplateText> readCommand(
    const Node& node, std::string_view what, Problems& problems,
    std::string_view example = "[bin/server, --port, \"{{port.main}}\"]");

// A list of node sets, or one as a single value; each name is checked as a host name.
std::vector<std::pair<std::string, Location>> readNodeSets(const Node& node, std::string_view what,
                                                           Problems& problems);
// For a key with many node sets, which have `names` so far. False if the reader must stop.
bool checkNameTotal(size_t names, const Location& where, std::string_view what, Problems& problems);

}  // namespace cctl
