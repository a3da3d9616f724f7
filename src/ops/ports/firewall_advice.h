// Finds the command that opens a port in a host's firewall. Pure.
#pragma once

#include <string>
#include <string_view>

namespace cctl::ops {

// A shell script for root that prints the rules, and changes nothing. ufw and firewalld come first,
// because they own the rules that they have put into nftables.
inline constexpr char kListFirewall[] =
    "export LC_ALL=C PATH=$PATH:/usr/sbin:/sbin; "
    "if ufw status | grep -q '^Status: active'; then echo ufw; ufw status verbose; "
    "elif firewall-cmd -q --state; then echo firewalld; firewall-cmd --list-all; "
    "else echo nftables; nft --terse list ruleset; fi";

// `listing` is the output of that script. Empty unless it shows that the TCP port is closed.
std::string adviseOnFirewall(std::string_view listing, int port);

}  // namespace cctl::ops
