#include "shim/container/uplink.h"

#include <fcntl.h>

#include <charconv>
#include <set>
#include <tuple>

#include "base/digest.h"
#include "base/file.h"
#include "shim/container/layout.h"
#include "shim/container/network.h"
#include "shim/nat/host_setup.h"
#include "shim/os/blocking_children.h"
#include "shim/os/netlink.h"

namespace cctl::shim {
namespace {

constexpr int kEthernetMtu = 1'500;
constexpr uint8_t kGatewayTable = 100;
constexpr size_t kVethNameBytes = 4;

int uplinkMtu() {
  const std::string uplink = uplinkIn(readFile("/proc/self/net/route").value_or(""));
  const std::string text = readFile(fmt::format("/sys/class/net/{}/mtu", uplink)).value_or("");
  int mtu = kEthernetMtu;
  std::from_chars(text.data(), text.data() + text.size(), mtu);
  return mtu;
}

// The kernel refuses a second route to an address, so the route is the reservation. The search
// starts anywhere, because the host may still track the connections of an ended container.
Result<std::string> reserveAddress(uint32_t range, const std::string& veth) {
  const uint32_t first = crc32c(veth);
  for (uint32_t i = 0; i < kNatAddresses; ++i) {
    std::string address = ipv4Text(range + (first + i) % kNatAddresses);
    CCTL_TRY(const bool is_new, addNewRoute({.destination = address, .interface = veth}));
    if (is_new) return address;
  }
  return fail(Code::kFailed, "all {} addresses for containers are in use", kNatAddresses);
}

// A program may bind its outbound sockets to the address of its own name, which the host does not
// route. Only such traffic needs connection tracking.
std::string innerRuleset() {
  return fmt::format(
      "table ip clusterctl {{\n"
      "chain in {{ type filter hook prerouting priority -300; iifname != \"{0}\" notrack; }}\n"
      "chain out {{ type filter hook output priority -300; oifname != \"{0}\" notrack; }}\n"
      "chain own {{ type nat hook postrouting priority 100; ip saddr {1} masquerade; }}\n}}\n",
      layout::kOutboundInterface, layout::kInnerAddress);
}

Result<void> configureInnerEnd(const std::string& address) {
  const std::string out = layout::kOutboundInterface;
  CCTL_CHECK(addAddress(out, address, 32));
  CCTL_CHECK(bringUp(out));
  CCTL_CHECK(addRoute({.destination = layout::kGateway, .interface = out}));
  CCTL_CHECK(addRoute({.destination = "0.0.0.0",
                       .prefix_length = 0,
                       .interface = out,
                       .gateway = layout::kGateway}));
  CCTL_CHECK(runHostProgram({"nft", innerRuleset()}));
  return {};
}

Result<NatState> workingNat() {
  if (std::optional<NatState> state = readNatState(); state && isNatIntact(*state)) return *state;
  CCTL_TRY(NatState state, setUpNat());
  if (state.problem.empty()) return state;
  return fail(Code::kFailed, "this host cannot do NAT: {}", state.problem);
}

}  // namespace

Result<std::string> connectByNat(const ContainerOrder& order) {
  if (!order.wants_nat) return "";
  const Result<NatState> nat = workingNat();
  if (!nat && order.pasta.empty()) return fail(nat.error());
  if (!nat) {
    reportToLog("using pasta, because " + nat.error().message);
    return "";
  }
  const std::string veth = fmt::format("{}{}", kNatInterfacePrefix, randomHex(kVethNameBytes));
  CCTL_TRY(const Fd inner, openFile(layout::kInnerNetwork, O_RDONLY));
  CCTL_CHECK(addPointToPointVeth(veth, layout::kOutboundInterface, inner, uplinkMtu()));
  // The firewall's table is for IPv4 only. The kernel may lack IPv6.
  std::ignore = setIpv4Option(fmt::format("../ipv6/conf/{}/disable_ipv6", veth), "1");
  CCTL_CHECK(setIpv4Option(fmt::format("conf/{}/forwarding", veth), "1"));
  CCTL_CHECK(bringUp(veth));
  CCTL_TRY(std::string address, reserveAddress(nat->range, veth));
  CCTL_CHECK(inNetwork(layout::kInnerNetwork, [&] { return configureInnerEnd(address); }));
  return address;
}

// The rules match the port too, or they would catch the outbound sockets that innerRuleset() is
// for.
Result<void> routeClientAddresses(const std::vector<PublishedPort>& ports, const std::string& own) {
  std::set<int> inside;
  for (const PublishedPort& port : ports)
    if (!port.udp) inside.insert(port.inside);
  if (inside.empty()) return {};
  CCTL_CHECK(inNetwork(layout::kInnerNetwork, [&]() -> Result<void> {
    for (const char* name : {"all", layout::kVeth})
      CCTL_CHECK(setIpv4Option(fmt::format("conf/{}/rp_filter", name), "0"));
    for (const int port : inside)
      CCTL_CHECK(addTcpSourceRule(layout::kInnerAddress, port, kGatewayTable));
    return addRoute({.destination = "0.0.0.0",
                     .prefix_length = 0,
                     .interface = layout::kVeth,
                     .gateway = layout::kSideAddress,
                     .table = kGatewayTable});
  }));
  // The program would drop a packet from one of its own addresses, so the gateway cannot bind
  // those.
  return inNetwork(layout::kSideNetwork, [&]() -> Result<void> {
    for (const std::string& address : {std::string(layout::kInnerAddress), own})
      CCTL_CHECK(
          addRoute({.destination = address, .interface = layout::kVeth, .table = kLocalTable}));
    return addRoute({.destination = "0.0.0.0",
                     .prefix_length = 0,
                     .interface = "lo",
                     .table = kLocalTable,
                     .is_local = true});
  });
}

}  // namespace cctl::shim
