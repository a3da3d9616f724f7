// The local files that the inventory names as a secret's source or as a private key. Pure.
#pragma once

#include <map>
#include <string>

#include "model/config/inventory.h"

namespace cctl {

// The key that names each path. A leading "~/" is left for the caller to expand.
std::map<std::string, std::string> privateFilesOf(const Inventory& inventory);

}  // namespace cctl
