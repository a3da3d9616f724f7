// The user of a service without `user`. On a host whose shim began without root it stays the login,
// or a restart or a rollback would run the service as root.
#pragma once

#include "protocol/generation_spec.h"

namespace cctl::shim {

// Sets the user of services that name none, for this process and its workers. Empty: the shim's own
// user.
void setDefaultUser(std::string name);
const std::string& userNameOf(const protocol::GenerationSpec& spec);

// The directory on the way to `root`, or `root` itself, that a new account could not enter; or "".
std::string findClosedDir(const std::string& root);

// Whether it is the proxy or the master. Those use the shim's private files, and so always run as
// its user.
bool isBuiltInService(const std::string& name);

}  // namespace cctl::shim
