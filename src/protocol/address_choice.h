// How a shim reports that it has chosen its own address.
#pragma once

namespace cctl::protocol {

// In HelloReply::features: SSH reached the new host by IPv6, and it took its IPv4 address instead.
inline constexpr char kChoseIpv4Feature[] = "chose-ipv4";

}  // namespace cctl::protocol
