#include "shim/os/call_filter.h"

#include <doctest/doctest.h>
#include <fcntl.h>
#include <sched.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <vector>

#include "shim/os/blocking_children.h"

namespace cctl::shim {
namespace {

// The kernel itself would refuse each with another error, so no call has an effect.
struct FilteredCall {
  long number;
  std::array<long, 4> arguments;
  int error;
};

bool failsUnderFilter(const FilteredCall& call) {
  return succeedsInChild([&] {
    if (::prctl(PR_SET_NO_NEW_PRIVS, 1UL, 0UL, 0UL, 0UL) != 0 || !installCallFilter()) return false;
    const auto& [a, b, c, d] = call.arguments;
    return ::syscall(call.number, a, b, c, d, 0L, 0L) < 0 && errno == call.error;
  });
}

TEST_CASE("call filter: a rule looks at its own argument, and lets the rest reach the kernel") {
  constexpr long kNoType = 0xffff;
  std::vector<FilteredCall> calls = {
      {SYS_setns, {-1}, EPERM},
      {SYS_add_key, {}, EPERM},
      {SYS_request_key, {}, EPERM},
      {SYS_keyctl, {-1}, EPERM},
      {SYS_perf_event_open, {}, EPERM},
      {SYS_userfaultfd, {-1}, EPERM},
      {SYS_bpf, {-1}, EPERM},
      {SYS_io_uring_setup, {}, ENOSYS},
      {SYS_io_uring_enter, {-1}, ENOSYS},
      {SYS_io_uring_register, {-1}, ENOSYS},
      {SYS_clone3, {}, ENOSYS},
      {SYS_openat2, {}, ENOSYS},
      {SYS_unshare, {CLONE_NEWUSER | 1}, EPERM},
      {SYS_unshare, {1}, EINVAL},
      {SYS_clone, {CLONE_NEWUSER | CLONE_THREAD}, EPERM},
      {SYS_clone, {CLONE_THREAD}, EINVAL},
      {SYS_socket, {AF_VSOCK, kNoType}, EAFNOSUPPORT},
      {SYS_socketpair, {AF_INET, kNoType}, EAFNOSUPPORT},
      {SYS_socketpair, {AF_UNIX, kNoType}, EINVAL},
      {SYS_fchmod, {-1, S_ISUID}, EPERM},
      {SYS_fchmod, {-1, 0777, S_ISUID}, EBADF},
      {SYS_fchmodat, {AT_FDCWD, 0, S_ISGID}, EPERM},
      {SYS_fchmodat, {AT_FDCWD, 0, 0777}, EFAULT},
      {452, {AT_FDCWD, 0, S_ISUID}, EPERM},  // fchmodat2
      {SYS_mknodat, {AT_FDCWD, 0, S_IFREG | S_ISUID}, EPERM},
      {SYS_openat, {AT_FDCWD, 0, O_CREAT, S_ISUID}, EPERM},
      {SYS_openat, {AT_FDCWD, 0, O_TMPFILE | O_RDWR, S_ISGID}, EPERM},
      {SYS_openat, {AT_FDCWD, 0, O_CREAT, 0777}, EFAULT},
      {SYS_openat, {AT_FDCWD, 0, O_DIRECTORY, S_ISUID}, EFAULT},
      {SYS_close, {-1}, EBADF},
      {SYS_fchdir, {-1}, EBADF},
      {SYS_syncfs, {-1}, EBADF},
#ifdef __x86_64__
      {SYS_chmod, {0, S_ISUID}, EPERM},
      {SYS_creat, {0, S_ISGID}, EPERM},
      {SYS_mknod, {0, S_IFREG | S_ISUID}, EPERM},
      {SYS_open, {0, O_CREAT, S_ISUID}, EPERM},
      {SYS_open, {0, O_RDONLY, S_ISUID}, EFAULT},
#endif
  };
  for (const long family : {AF_UNIX, AF_INET, AF_INET6, AF_NETLINK, AF_PACKET})
    calls.push_back({SYS_socket, {family, kNoType}, EINVAL});
  for (const FilteredCall& call : calls) {
    CAPTURE(call.number);
    CAPTURE(call.error);
    CHECK(failsUnderFilter(call));
  }
}

}  // namespace
}  // namespace cctl::shim
