#include "shim/os/user_rights.h"

#include <sys/fsuid.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <algorithm>

namespace cctl::shim {
namespace {

// The wrapper of glibc would change every thread.
bool setGroupsOfThread(const std::vector<gid_t>& groups) {
  return ::syscall(SYS_setgroups, groups.size(), groups.data()) == 0;
}

}  // namespace

UserRights::UserRights(const std::optional<User>& user) {
  if (!user || user->uid == 0 || ::geteuid() != 0) return;
  own_groups_.resize(static_cast<size_t>(std::max(::getgroups(0, nullptr), 0)));
  apply_ = ::getgroups(static_cast<int>(own_groups_.size()), own_groups_.data()) >= 0 &&
           setGroupsOfThread(user->groups);
  if (!apply_) return;
  is_changed_ = true;
  dumpable_ = ::prctl(PR_GET_DUMPABLE);
  ::setfsgid(user->gid);
  ::setfsuid(user->uid);
  // These calls report no errors, but return the previous ID.
  apply_ = static_cast<gid_t>(::setfsgid(user->gid)) == user->gid &&
           static_cast<uid_t>(::setfsuid(user->uid)) == user->uid;
}

UserRights::~UserRights() {
  if (!is_changed_) return;
  ::setfsuid(::geteuid());
  ::setfsgid(::getegid());
  setGroupsOfThread(own_groups_);
  ::prctl(PR_SET_DUMPABLE, dumpable_);  // each change of an ID resets it
}

}  // namespace cctl::shim
