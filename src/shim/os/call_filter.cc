#include "shim/os/call_filter.h"

#include <fcntl.h>
#include <linux/audit.h>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <sched.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <cstddef>
#include <cstdint>
#include <initializer_list>

namespace cctl::shim {
namespace {

#ifdef __x86_64__
constexpr uint32_t kOwnArchitecture = AUDIT_ARCH_X86_64;
#else
constexpr uint32_t kOwnArchitecture = AUDIT_ARCH_AARCH64;
#endif
constexpr uint32_t kFirstX32Call = 0x40000000;

// Calls that older headers lack. The numbers are those of every architecture.
constexpr uint32_t kIoUringSetupCall = 425;
constexpr uint32_t kIoUringEnterCall = 426;
constexpr uint32_t kIoUringRegisterCall = 427;
constexpr uint32_t kClone3Call = 435;
constexpr uint32_t kOpenat2Call = 437;
constexpr uint32_t kFchmodat2Call = 452;

constexpr uint32_t kSetIdBits = S_ISUID | S_ISGID;
constexpr uint32_t kCreatingFlags = O_CREAT | (O_TMPFILE & ~O_DIRECTORY);

// A program of classic BPF. Between its rules, the accumulator has the number of the call.
class CallRules {
 public:
  // The calls of another architecture have other numbers, so they would pass every rule.
  constexpr CallRules() {
    add(BPF_LD | BPF_W | BPF_ABS, offsetof(seccomp_data, arch));
    add(BPF_JMP | BPF_JEQ | BPF_K, kOwnArchitecture, 1, 0);
    failWith(ENOSYS);
    add(BPF_LD | BPF_W | BPF_ABS, offsetof(seccomp_data, nr));
    add(BPF_JMP | BPF_JGE | BPF_K, kFirstX32Call, 0, 1);
    failWith(ENOSYS);
  }

  constexpr void deny(std::initializer_list<uint32_t> calls, uint32_t error) {
    for (const uint32_t call : calls) {
      beginRule(call, 1);
      failWith(error);
    }
  }

  // Denies the call if its argument has one of the bits.
  constexpr void denyBits(uint32_t call, uint32_t argument, uint32_t bits) {
    beginRule(call, 4);
    testBits(argument, bits, 1);
    failWith(EPERM);
    allow();
  }

  // The mode follows the flags, and has no meaning unless those create a file.
  constexpr void denyCreatingSetId(uint32_t call, uint32_t flags) {
    beginRule(call, 6);
    testBits(flags, kCreatingFlags, 3);
    testBits(flags + 1, kSetIdBits, 1);
    failWith(EPERM);
    allow();
  }

  constexpr void allowFamilies(uint32_t call, std::initializer_list<uint32_t> families) {
    size_t left = families.size();
    beginRule(call, left + 3);
    loadArgument(0);
    for (const uint32_t family : families) add(BPF_JMP | BPF_JEQ | BPF_K, family, left--, 0);
    failWith(EAFNOSUPPORT);
    allow();
  }

  constexpr void allow() { add(BPF_RET | BPF_K, SECCOMP_RET_ALLOW); }

  sock_fprog program() { return {size_, code_.data()}; }

 private:
  constexpr void add(uint16_t code, uint32_t value, size_t skip_if = 0, size_t skip_unless = 0) {
    code_.at(size_++) = {code, static_cast<uint8_t>(skip_if), static_cast<uint8_t>(skip_unless),
                         value};
  }
  constexpr void beginRule(uint32_t call, size_t length) {
    add(BPF_JMP | BPF_JEQ | BPF_K, call, 0, length);
  }
  constexpr void failWith(uint32_t error) { add(BPF_RET | BPF_K, SECCOMP_RET_ERRNO | error); }
  // Its lower half, on a little-endian machine.
  constexpr void loadArgument(uint32_t index) {
    add(BPF_LD | BPF_W | BPF_ABS, uint32_t{offsetof(seccomp_data, args)} + index * 8);
  }
  constexpr void testBits(uint32_t argument, uint32_t bits, size_t skip_unless) {
    loadArgument(argument);
    add(BPF_JMP | BPF_JSET | BPF_K, bits, 0, skip_unless);
  }

  std::array<sock_filter, 128> code_{};
  uint16_t size_ = 0;
};

consteval CallRules strictRules() {
  CallRules rules;
  rules.deny({SYS_setns, SYS_add_key, SYS_request_key, SYS_keyctl, SYS_perf_event_open,
              SYS_userfaultfd, SYS_bpf},
             EPERM);
  // Programs do without a call that the kernel seems to lack. A filter cannot read the flags of
  // clone3 and openat2.
  rules.deny(
      {kIoUringSetupCall, kIoUringEnterCall, kIoUringRegisterCall, kClone3Call, kOpenat2Call},
      ENOSYS);
  rules.denyBits(SYS_unshare, 0, CLONE_NEWUSER);
  rules.denyBits(__NR_clone, 0, CLONE_NEWUSER);
  // A packet socket needs the capability net_raw anyway.
  rules.allowFamilies(SYS_socket, {AF_UNIX, AF_INET, AF_INET6, AF_NETLINK, AF_PACKET});
  rules.allowFamilies(SYS_socketpair, {AF_UNIX});
  rules.denyBits(SYS_fchmod, 1, kSetIdBits);
  rules.denyBits(SYS_fchmodat, 2, kSetIdBits);
  rules.denyBits(kFchmodat2Call, 2, kSetIdBits);
  rules.denyBits(SYS_mknodat, 2, kSetIdBits);
  rules.denyCreatingSetId(SYS_openat, 2);
#ifdef __x86_64__
  rules.denyBits(SYS_chmod, 1, kSetIdBits);
  rules.denyBits(SYS_creat, 1, kSetIdBits);
  rules.denyBits(SYS_mknod, 1, kSetIdBits);
  rules.denyCreatingSetId(SYS_open, 1);
#endif
  rules.allow();
  return rules;
}

}  // namespace

// Without the flag, kernels before 5.16 slow every filtered process down against Spectre.
bool installCallFilter() {
  CallRules rules = strictRules();
  const sock_fprog program = rules.program();
  return ::syscall(SYS_seccomp, SECCOMP_SET_MODE_FILTER, SECCOMP_FILTER_FLAG_SPEC_ALLOW,
                   &program) == 0;
}

}  // namespace cctl::shim
