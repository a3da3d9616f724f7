// Tells the addresses of the internet from those of a private network.
#pragma once

#include <arpa/inet.h>

#include <algorithm>
#include <array>
#include <cstdint>
#include <string>
#include <utility>

namespace cctl {

// The first and the last address of the private, shared, link-local and loopback ranges.
inline constexpr auto kPrivateIpv4Ranges =
    std::to_array<std::pair<uint32_t, uint32_t>>({{0x00000000, 0x00ffffff},
                                                  {0x0a000000, 0x0affffff},
                                                  {0x64400000, 0x647fffff},
                                                  {0x7f000000, 0x7fffffff},
                                                  {0xa9fe0000, 0xa9feffff},
                                                  {0xac100000, 0xac1fffff},
                                                  {0xc0a80000, 0xc0a8ffff},
                                                  {0xc6120000, 0xc613ffff},
                                                  {0xe0000000, 0xffffffff}});
// The same for the first 32 bits of an IPv6 address: all but 2000::/3.
inline constexpr auto kPrivateIpv6Ranges = std::to_array<std::pair<uint32_t, uint32_t>>(
    {{0x00000000, 0x1fffffff}, {0x40000000, 0xffffffff}});

inline bool isPublicAddress(const std::string& ip) {
  std::array<uint32_t, 4> words{};
  const auto has_it = [&](const auto& range) {
    return range.first <= ntohl(words[0]) && ntohl(words[0]) <= range.second;
  };
  if (::inet_pton(AF_INET6, ip.c_str(), words.data()) == 1)
    return std::ranges::none_of(kPrivateIpv6Ranges, has_it);
  return ::inet_pton(AF_INET, ip.c_str(), words.data()) == 1 &&
         std::ranges::none_of(kPrivateIpv4Ranges, has_it);
}

}  // namespace cctl
