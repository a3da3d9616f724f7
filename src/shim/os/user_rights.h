// Lets the shim access files with the rights of a service's user.
#pragma once

#include <sys/types.h>

#include <optional>
#include <vector>

#include "shim/os/users.h"

namespace cctl::shim {

// While it exists, the kernel checks this thread's access to files as it would for `user`. Without
// a user, or in a shim that is not root, nothing changes. Never keep one across turns of the loop.
class UserRights {
 public:
  explicit UserRights(const std::optional<User>& user);
  ~UserRights();
  UserRights(const UserRights&) = delete;
  UserRights& operator=(const UserRights&) = delete;

  // False if the kernel has refused the change. Access no files then.
  bool apply() const { return apply_; }

 private:
  bool apply_ = true;
  bool is_changed_ = false;
  int dumpable_ = 0;
  std::vector<gid_t> own_groups_;
};

}  // namespace cctl::shim
