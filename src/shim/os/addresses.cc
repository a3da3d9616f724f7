#include "shim/os/addresses.h"

#include <arpa/inet.h>
#include <ifaddrs.h>
#include <net/if.h>

#include <array>
#include <map>

#include "base/file.h"

namespace cctl::shim {
namespace {

// Empty for an address that other hosts cannot use.
std::string routableText(const sockaddr& address) {
  char text[INET6_ADDRSTRLEN] = "";
  if (address.sa_family == AF_INET) {
    const in_addr& ip = reinterpret_cast<const sockaddr_in&>(address).sin_addr;
    if (ntohl(ip.s_addr) >> 24 != IN_LOOPBACKNET) ::inet_ntop(AF_INET, &ip, text, sizeof text);
  } else if (address.sa_family == AF_INET6) {
    const in6_addr& ip = reinterpret_cast<const sockaddr_in6&>(address).sin6_addr;
    if (!IN6_IS_ADDR_LOOPBACK(&ip) && !IN6_IS_ADDR_LINKLOCAL(&ip))
      ::inet_ntop(AF_INET6, &ip, text, sizeof text);
  }
  return text;
}

}  // namespace

std::vector<std::string> localAddresses() {
  ifaddrs* list = nullptr;
  if (::getifaddrs(&list) != 0) return {};
  const std::string routes = readFile("/proc/net/route", 1U << 20).value_or("");
  std::array<std::vector<std::string>, 3> by_rank;
  for (const ifaddrs* one = list; one != nullptr; one = one->ifa_next) {
    if (one->ifa_addr == nullptr || (one->ifa_flags & IFF_UP) == 0) continue;
    std::string text = routableText(*one->ifa_addr);
    if (text.empty()) continue;
    const bool is_default = routes.contains(fmt::format("\n{}\t00000000\t", one->ifa_name));
    by_rank[one->ifa_addr->sa_family != AF_INET ? 2
            : is_default                        ? 0
                                                : 1]
        .push_back(std::move(text));
  }
  ::freeifaddrs(list);
  std::vector<std::string> all;
  for (const auto& rank : by_rank) all.insert(all.end(), rank.begin(), rank.end());
  return all;
}

// A host with only IPv6 may have a link-local address, or one of 192.0.0.0/24 for 464XLAT.
std::optional<std::string> ipv4Beside(const std::string& address) {
  ifaddrs* list = nullptr;
  if (::getifaddrs(&list) != 0) return std::nullopt;
  std::string interface;
  std::map<std::string, std::string> first_ipv4;
  for (const ifaddrs* one = list; one != nullptr; one = one->ifa_next) {
    const std::string text = one->ifa_addr == nullptr ? "" : routableText(*one->ifa_addr);
    if (text.empty() || text.starts_with("169.254.") || text.starts_with("192.0.0.")) continue;
    if (text == address) interface = one->ifa_name;
    if (one->ifa_addr->sa_family == AF_INET) first_ipv4.emplace(one->ifa_name, text);
  }
  ::freeifaddrs(list);
  if (!first_ipv4.contains(interface)) return std::nullopt;
  return first_ipv4.at(interface);
}

}  // namespace cctl::shim
