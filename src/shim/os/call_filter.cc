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

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstddef>
#include <cstdint>
#include <initializer_list>
#include <optional>
#include <ranges>
#include <utility>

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

// What happens to a call. Each is one piece of the program, which all of its calls share.
enum class CallVerdict : uint8_t {
  kNewUser,     // denied if it creates a user namespace
  kSocket,      // denied for a rare family
  kSocketPair,  // denied unless it is local
  kOpen,        // denied if it creates a setuid or setgid file
  kOpenat,
  kSecondIsMode,  // denied if that argument has the setuid or setgid bit
  kThirdIsMode,
  kFourthIsMode,
  kAllowed,
  kDenied,
  kNoFamily,
  kMissing,  // programs do without a call that the kernel seems to lack
};

struct CallRule {
  uint32_t call;
  CallVerdict verdict;
};

// A filter cannot read the flags of clone3 and openat2.
constexpr auto kStrictRules = std::to_array<CallRule>({
    {SYS_setns, CallVerdict::kDenied},
    {SYS_add_key, CallVerdict::kDenied},
    {SYS_request_key, CallVerdict::kDenied},
    {SYS_keyctl, CallVerdict::kDenied},
    {SYS_perf_event_open, CallVerdict::kDenied},
    {SYS_userfaultfd, CallVerdict::kDenied},
    {SYS_bpf, CallVerdict::kDenied},
    {kIoUringSetupCall, CallVerdict::kMissing},
    {kIoUringEnterCall, CallVerdict::kMissing},
    {kIoUringRegisterCall, CallVerdict::kMissing},
    {kClone3Call, CallVerdict::kMissing},
    {kOpenat2Call, CallVerdict::kMissing},
    {SYS_unshare, CallVerdict::kNewUser},
    {__NR_clone, CallVerdict::kNewUser},
    {SYS_socket, CallVerdict::kSocket},
    {SYS_socketpair, CallVerdict::kSocketPair},
    {SYS_fchmod, CallVerdict::kSecondIsMode},
    {SYS_fchmodat, CallVerdict::kThirdIsMode},
    {kFchmodat2Call, CallVerdict::kThirdIsMode},
    {SYS_mknodat, CallVerdict::kThirdIsMode},
    {SYS_openat, CallVerdict::kOpenat},
#ifdef __x86_64__
    {SYS_chmod, CallVerdict::kSecondIsMode},
    {SYS_creat, CallVerdict::kSecondIsMode},
    {SYS_mknod, CallVerdict::kSecondIsMode},
    {SYS_open, CallVerdict::kOpen},
#endif
});

// A program of classic BPF. At each start, the kernel compiles it and runs it for every call that
// exists, so it has few instructions and short paths.
class CallProgram {
 public:
  consteval CallProgram() {
    // The calls of another architecture have other numbers, so they would pass every rule.
    load(offsetof(seccomp_data, arch));
    jump(BPF_JEQ, kOwnArchitecture, {}, kMissing);
    load(offsetof(seccomp_data, nr));
    jump(BPF_JGE, kFirstX32Call, kMissing, {});
    addSearch();
    addVerdicts();
    for (size_t at = 0; at < size_; ++at) {
      if (const Target to = targets_[at].first) code_[at].jt = distance(at, *to);
      if (const Target to = targets_[at].second) code_[at].jf = distance(at, *to);
    }
  }

  sock_fprog program() { return {size_, code_.data()}; }

 private:
  using enum CallVerdict;
  using Target = std::optional<CallVerdict>;  // none: the next instruction

  // The rules are sorted into groups, and a call skips those with lower numbers.
  constexpr void addSearch() {
    constexpr size_t kGroupSize = 5;
    auto rules = kStrictRules;
    std::ranges::sort(rules, {}, &CallRule::call);
    for (const auto group : std::views::chunk(rules, kGroupSize)) {
      if (&group.back() != &rules.back())
        add({BPF_JMP | BPF_JGT | BPF_K, kGroupSize, 0, group.back().call});
      for (const CallRule& rule : group)
        jump(BPF_JEQ, rule.call, rule.verdict, &rule == &group.back() ? kAllowed : Target());
    }
  }

  constexpr void addVerdicts() {
    addBitTest(kNewUser, 0, CLONE_NEWUSER, kDenied);
    begin(kSocket);
    loadArgument(0);
    // A packet socket needs the capability net_raw anyway.
    for (const uint32_t family :
         std::to_array<uint32_t>({AF_INET, AF_INET6, AF_NETLINK, AF_PACKET}))
      jump(BPF_JEQ, family, kAllowed, {});
    begin(kSocketPair);  // which `socket` ends with too
    loadArgument(0);
    jump(BPF_JEQ, AF_UNIX, kAllowed, kNoFamily);
    // The mode follows the flags, and has no meaning unless those create a file.
    addBitTest(kOpen, 1, kCreatingFlags, kThirdIsMode);
    addBitTest(kOpenat, 2, kCreatingFlags, kFourthIsMode);
    addBitTest(kSecondIsMode, 1, kSetIdBits, kDenied);
    addBitTest(kThirdIsMode, 2, kSetIdBits, kDenied);
    addBitTest(kFourthIsMode, 3, kSetIdBits, kDenied);
    addReturn(kAllowed, SECCOMP_RET_ALLOW);
    addReturn(kDenied, SECCOMP_RET_ERRNO | EPERM);
    addReturn(kNoFamily, SECCOMP_RET_ERRNO | EAFNOSUPPORT);
    addReturn(kMissing, SECCOMP_RET_ERRNO | ENOSYS);
  }

  // Allows the call unless its argument has one of the bits.
  constexpr void addBitTest(CallVerdict name, uint32_t argument, uint32_t bits,
                            CallVerdict if_set) {
    begin(name);
    loadArgument(argument);
    jump(BPF_JSET, bits, if_set, kAllowed);
  }
  constexpr void addReturn(CallVerdict name, uint32_t value) {
    begin(name);
    add({BPF_RET | BPF_K, 0, 0, value});
  }

  constexpr void add(sock_filter instruction) { code_.at(size_++) = instruction; }
  constexpr void begin(CallVerdict name) { starts_.at(std::to_underlying(name)) = size_; }
  constexpr void load(uint32_t offset) { add({BPF_LD | BPF_W | BPF_ABS, 0, 0, offset}); }
  // Its lower half, on a little-endian machine.
  constexpr void loadArgument(uint32_t index) {
    load(uint32_t{offsetof(seccomp_data, args)} + index * 8);
  }
  constexpr void jump(uint16_t test, uint32_t value, Target if_true, Target if_false) {
    targets_.at(size_) = {if_true, if_false};
    add({static_cast<uint16_t>(BPF_JMP | test | BPF_K), 0, 0, value});
  }
  constexpr uint8_t distance(size_t from, CallVerdict to) const {
    return static_cast<uint8_t>(starts_.at(std::to_underlying(to)) - from - 1);
  }

  static constexpr size_t kMostInstructions = 64;
  std::array<sock_filter, kMostInstructions> code_{};
  std::array<std::pair<Target, Target>, kMostInstructions> targets_{};
  std::array<uint16_t, std::to_underlying(kMissing) + 1> starts_{};
  uint16_t size_ = 0;
};

}  // namespace

// Without the flag, kernels before 5.16 slow every filtered process down against Spectre.
bool installCallFilter() {
  CallProgram rules;
  const sock_fprog program = rules.program();
  return ::syscall(SYS_seccomp, SECCOMP_SET_MODE_FILTER, SECCOMP_FILTER_FLAG_SPEC_ALLOW,
                   &program) == 0;
}

}  // namespace cctl::shim
