#include "shim/nat/rules.h"

#include <doctest/doctest.h>

namespace cctl::shim {
namespace {

// A line of /proc/net/route on a little-endian machine.
std::string routeLine(const std::string& interface, const std::string& to,
                      const std::string& mask) {
  return interface + "\t" + to + "\t00000000\t0001\t0\t0\t0\t" + mask + "\t0\t0\t0\n";
}

TEST_CASE(
    "nat: the range avoids the host's networks, but not its default routes or its containers") {
  const auto range = [](const std::string& routes) {
    return ipv4Text(chooseNatRange("Iface\n" + routes).value_or(0));
  };
  const std::string usual =
      routeLine("tun0", "00000000", "00000080") + routeLine("cctl1", "07FCD50A", "FFFFFFFF");
  CHECK(range(usual) == "10.213.252.0");
  CHECK(uplinkIn("Iface\n" + usual) == "tun0");
  CHECK(range(routeLine("eth0", "0000000A", "000000FF")) == "198.19.252.0");
  CHECK(range(routeLine("wg0", "01FFD50A", "FFFFFFFF")) == "198.19.252.0");
  std::string all;
  for (const char* first : {"0000000A", "000000C6", "000000C0", "000000AC"})
    all += routeLine("eth0", first, "000000FF");
  CHECK(range(all) == "0.0.0.0");
}

TEST_CASE(
    "nat: a chain that drops counts, unless its table knows the containers or gets an exception") {
  const auto table = [](const std::string& name, const std::string& rule) {
    return "table " + name +
           " {\n\tchain fw {\n\t\ttype filter hook forward priority filter; policy drop;\n\t\t" +
           rule + "\n\t}\n}\n";
  };
  const std::string harmless = table("ip filter", "") + table("ip6 own", "") +
                               table("inet mine", "iifname \"cctl*\" accept");
  CHECK(findDroppingChain(harmless, "forward").empty());
  CHECK(findDroppingChain(harmless + table("inet filter", ""), "forward") == "inet filter fw");
  CHECK(findDroppingChain(table("inet filter", ""), "input").empty());
}

}  // namespace
}  // namespace cctl::shim
