#include "shim/nat/rules.h"

#include <arpa/inet.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <array>
#include <charconv>

#include "base/split.h"

namespace cctl::shim {
namespace {

// 10.213.252.0, 198.19.252.0, 192.168.252.0 and 172.29.252.0.
constexpr std::array<uint32_t, 4> kNatRanges{0x0ad5fc00, 0xc613fc00, 0xc0a8fc00, 0xac1dfc00};
constexpr uint32_t kWidestNetwork = 0xff000000;  // a VPN's 0.0.0.0/1 is a default route

struct HostRoute {
  std::string_view interface;
  uint32_t destination = 0;
  uint32_t mask = 0;
};

std::vector<HostRoute> hostRoutesIn(std::string_view text) {
  const auto address = [](std::string_view hex) {
    uint32_t bytes = 0;
    std::from_chars(hex.begin(), hex.end(), bytes, 16);
    return ntohl(bytes);
  };
  std::vector<HostRoute> routes;
  for (const std::string_view line : splitAt(text.substr(text.find('\n') + 1), "\n"))
    if (const auto fields = splitAt(line, "\t");
        fields.size() > 7 && !fields[0].starts_with(kNatInterfacePrefix))
      routes.push_back({fields[0], address(fields[1]), address(fields[7])});
  return routes;
}

struct NatChain {
  const char* name;
  const char* kind;
  std::vector<std::string> rules;
};

std::vector<NatChain> natChains(const NatState& state) {
  const std::string ours = fmt::format("\"{}*\"", kNatInterfacePrefix);
  std::vector<std::string> forward{
      fmt::format("oifname {} ct state established,related accept", ours),
      fmt::format("oifname {} drop", ours),
      fmt::format("iifname {} ct state invalid drop", ours)};  // it would leave without NAT
  if (!state.forwarding.empty())
    forward.push_back(fmt::format("iifname {{ \"{0}\" }} oifname {{ \"{0}\" }} drop",
                                  fmt::join(state.forwarding, "\", \"")));
  return {{"sources",
           "filter hook prerouting priority -300",
           {fmt::format("iifname {} fib saddr . iif oif missing drop", ours),
            fmt::format("iifname {} ip daddr 127.0.0.0/8 drop", ours)}},
          {"forward", "filter hook forward priority 0", forward},
          {"outbound",
           "nat hook postrouting priority 100",
           {fmt::format("ip saddr {}/{} masquerade", ipv4Text(state.range), kNatPrefixLength)}}};
}

}  // namespace

std::string ipv4Text(uint32_t address) {
  return fmt::format("{}.{}.{}.{}", address >> 24, address >> 16 & 255, address >> 8 & 255,
                     address & 255);
}

std::optional<uint32_t> chooseNatRange(std::string_view routes) {
  const std::vector<HostRoute> known = hostRoutesIn(routes);
  for (const uint32_t range : kNatRanges) {
    const auto overlaps = [range](const HostRoute& route) {
      const uint32_t shorter = route.mask & ~(kNatAddresses - 1);
      return route.mask >= kWidestNetwork && (route.destination & shorter) == (range & shorter);
    };
    if (std::ranges::none_of(known, overlaps)) return range;
  }
  return std::nullopt;
}

std::string uplinkIn(std::string_view routes) {
  for (const HostRoute& route : hostRoutesIn(routes))
    if (route.mask < kWidestNetwork) return std::string(route.interface);
  return "";
}

std::string natRuleset(const NatState& state) {
  std::string text = fmt::format("table ip {0}\ndelete table ip {0}\ntable ip {0} {{\n", kNatTable);
  for (const NatChain& chain : natChains(state))
    text += fmt::format("chain {} {{\ntype {}\n{}\n}}\n", chain.name, chain.kind,
                        fmt::join(chain.rules, "\n"));
  return text + "}\n";
}

size_t natRuleCount(const NatState& state) {
  size_t count = 0;
  for (const NatChain& chain : natChains(state)) count += chain.rules.size();
  return count;
}

std::vector<std::vector<std::string>> natIptablesRules() {
  const std::string ours = fmt::format("{}+", kNatInterfacePrefix);
  return {{"FORWARD", "-i", ours, "-j", "ACCEPT"},
          {"FORWARD", "-o", ours, "-m", "conntrack", "--ctstate", "RELATED,ESTABLISHED", "-j",
           "ACCEPT"},
          {"INPUT", "-i", ours, "-j", "ACCEPT"}};
}

// A table begins at the start of a line, and its chains after one tab.
std::string findDroppingChain(std::string_view ruleset, std::string_view hook) {
  const std::string at_hook = fmt::format(" hook {} ", hook);
  std::string_view table;
  std::string_view chain;
  std::string found;
  bool has_exception = false;
  for (const std::string_view line : splitAt(ruleset, "\n")) {
    const auto has = [&](std::string_view text) { return line.contains(text); };
    if (line.starts_with("table ")) table = line.substr(6, line.rfind(' ') - 6);
    if (line.starts_with("\tchain ")) chain = line.substr(7, line.rfind(' ') - 7);
    has_exception |= has(kNatInterfacePrefix);
    const bool is_foreign = (table.starts_with("ip ") || table.starts_with("inet ")) &&
                            table != "ip filter" && table != "inet firewalld";
    if (is_foreign && has(at_hook) && has("policy drop"))
      found = fmt::format("{} {}", table, chain);
    if (line != "}") continue;
    if (!found.empty() && !has_exception) return found;
    found.clear();
    has_exception = false;
  }
  return "";
}

}  // namespace cctl::shim
