#include "shim/container/outbound.h"

#include <fcntl.h>
#include <linux/if_tun.h>
#include <net/if.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include "base/file.h"
#include "base/split.h"
#include "shim/container/layout.h"
#include "shim/container/network.h"
#include "shim/os/blocking_children.h"
#include "shim/os/child.h"

namespace cctl::shim {
namespace {

constexpr char kRoutes[] = "/proc/self/net/route";
constexpr Millis kPastaStartsWithin{60'000};
constexpr useconds_t kRoutePollMicros = 500;

struct RoutedInterface {
  std::string name;
  bool is_default = false;
};

// That of the default route, or else of any. The lines after the heading begin with the interface
// and the destination.
RoutedInterface mainInterface(std::string_view routes) {
  RoutedInterface found;
  for (const std::string_view line : splitAt(routes.substr(routes.find('\n') + 1), "\n")) {
    const std::vector<std::string_view> fields = splitAt(line, "\t");
    if (fields.size() < 2 || fields[0] == "*" || fields[0] == "lo") continue;
    if (found.name.empty() || fields[1] == "00000000")
      found = {std::string(fields[0]), fields[1] == "00000000"};
    if (found.is_default) break;
  }
  return found;
}

// Without the four "none", pasta would forward every port in both directions. Without a MAC
// address of its own, it would refuse an interface that has none, such as WireGuard's.
std::vector<std::string> pastaCommand(const std::string& program, const std::string& interface) {
  const std::string options = fmt::format(
      "--foreground --quiet -4 --runas 0 --config-net --no-map-gw --no-netns-quit -t none -u none "
      "-T none -U none -M 02:00:00:00:00:01 -i {} -I {} -a {} -n {} -g {} --netns {}",
      interface, layout::kOutboundInterface, layout::kOutboundAddress, layout::kPrefixLength,
      layout::kGateway, layout::kInnerNetwork);
  std::vector<std::string> argv{program};
  for (const std::string_view word : splitAt(options, " ")) argv.emplace_back(word);
  return argv;
}

// If pasta's exit removed its device, a restart would wait tens of milliseconds for the kernel. A
// persistent one goes later, with its network.
Result<void> setTapPersistent(bool persists) {
  CCTL_TRY(const Fd tap,
           openInNetwork(layout::kInnerNetwork, [] { return openFile("/dev/net/tun", O_RDWR); }));
  ifreq request{};
  request.ifr_flags = IFF_TAP | IFF_NO_PI;
  std::string_view(layout::kOutboundInterface).copy(request.ifr_name, IFNAMSIZ - 1);
  if (::ioctl(tap.get(), TUNSETIFF, &request) != 0 ||
      ::ioctl(tap.get(), TUNSETPERSIST, persists ? 1UL : 0UL) != 0)
    return failErrno(errno, "cannot create a tap device");
  return {};
}

}  // namespace

std::string pastaOutput() {
  const std::string log = readFile(layout::kPastaLog).value_or("");
  std::string text;
  for (const std::string_view line : splitAt(log, "\n"))
    if (!line.empty() && !line.ends_with("to syslog")) text += fmt::format(": {}", line);
  return text.substr(0, 500);
}

Result<int> startPasta(const ContainerOrder& order) {
  const std::string interface = mainInterface(readFile(kRoutes).value_or("")).name;
  if (interface.empty()) return 0;
  // pasta expects a device without the address that an earlier one gave it.
  if (exists(layout::kPastaLog)) CCTL_CHECK(setTapPersistent(false));
  CCTL_CHECK(setTapPersistent(true));
  CCTL_TRY(const Fd log, openFile(layout::kPastaLog, O_RDWR | O_CREAT | O_TRUNC, 0600));
  return startCopy([&] {
    ::setpgid(0, 0);  // out of reach of a terminal's signals
    for (const int stream : {STDIN_FILENO, STDOUT_FILENO, STDERR_FILENO}) ::dup2(log.get(), stream);
    return becomeProgram(pastaCommand(order.pasta, interface));
  });
}

Result<void> awaitPasta(int pid) {
  CCTL_TRY(const Fd routes,
           openInNetwork(layout::kInnerNetwork, [] { return openFile(kRoutes, O_RDONLY); }));
  for (const Deadline end = Deadline::in(kPastaStartsWithin); !peekExit(pid) && !end.passed();) {
    ::lseek(routes.get(), 0, SEEK_SET);
    if (mainInterface(readAll(routes.get()).value_or("")).is_default) return {};
    ::usleep(kRoutePollMicros);
  }
  return fail(Code::kFailed, "pasta did not set up the network{}", pastaOutput());
}

}  // namespace cctl::shim
