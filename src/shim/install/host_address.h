// Chooses the address that a host publishes if the inventory names none.
#pragma once

#include <string>

namespace cctl::shim {

// `reached` is the address at which SSH arrived. A new host takes IPv4 if that interface has it,
// because most programs listen on 0.0.0.0. A known host stays with its IP version.
std::string chooseHostAddress(const std::string& root, const std::string& reached);

}  // namespace cctl::shim
