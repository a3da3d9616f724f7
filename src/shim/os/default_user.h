// The user of a service without `user`. On a host whose shim began without root it stays the login,
// or a restart or a rollback would run the service as root.
#pragma once

#include "protocol/generation_spec.h"

namespace cctl::shim {

// For this process and its workers. Empty: the shim's own user.
void setDefaultUser(std::string name);
const std::string& userNameOf(const protocol::GenerationSpec& spec);

// The proxy and the master use the shim's private files, and so always have its user.
bool isBuiltInService(const std::string& name);

}  // namespace cctl::shim
