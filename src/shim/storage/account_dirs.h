// Creates and removes the temporary directories of accounts. Their parents belong to root,
// so that no service can put a link in their place.
#pragma once

#include <map>
#include <set>
#include <string>

#include "base/result.h"
#include "shim/os/background.h"
#include "shim/os/users.h"

namespace cctl::shim {

// The account's /tmp, /var/tmp and /dev/shm on the host, by those names. They need not exist.
std::map<std::string, std::string> privateDirsOf(const std::string& root, uid_t uid);

// Creates those that are missing. An account of `user: auto` can also enter them from outside.
[[nodiscard]] Result<void> makePrivateDirs(const std::string& root, const User& user);

// Empties each account's /tmp, once in each boot. Of an account that is not `in_use`, it removes
// everything. Call it before any service starts.
void emptyPrivateDirsAfterBoot(const std::string& root, const std::set<uid_t>& in_use,
                               Background& remover);

// For an account that has no instance on this host any more.
void removePrivateDirs(const std::string& root, uid_t uid, Background& remover);

// What ROOT has in the host's /dev/shm.
std::string sharedMemoryDirOf(const std::string& root);

}  // namespace cctl::shim
