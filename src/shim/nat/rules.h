// Decides what a host's firewall needs for the outbound traffic of containers. Pure.
//
// Each container has a veth to the host, with one address of the range. The rules know only the
// prefix of those interfaces, so none is about a single container.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace cctl::shim {

inline constexpr std::string_view kNatInterfacePrefix = "cctl";
inline constexpr char kNatTable[] = "clusterctl_containers";  // of the family ip
inline constexpr int kNatPrefixLength = 22;
inline constexpr uint32_t kNatAddresses = 1U << (32 - kNatPrefixLength);

// What has been done to the host since its boot. All shims of a host share it.
struct NatState {
  uint32_t range = 0;                     // its first address, in host byte order
  std::vector<std::string> forwarding{};  // the interfaces on which a shim has turned it on, sorted
  bool in_firewalld = false;
  std::string problem{};  // why NAT does not work, with the remedy
  std::vector<std::string> warnings{};
  bool operator==(const NatState&) const = default;
};

std::string ipv4Text(uint32_t address);

// A range that overlaps no route in the text of /proc/net/route.
std::optional<uint32_t> chooseNatRange(std::string_view routes);
// Empty if that text has no default route.
std::string uplinkIn(std::string_view routes);

// For `nft -f`. It replaces the table in one transaction.
std::string natRuleset(const NatState& state);
size_t natRuleCount(const NatState& state);

// The rules for iptables, each as its chain and its arguments.
std::vector<std::vector<std::string>> natIptablesRules();

// An accept in one table cannot undo a drop in another. From the output of `nft list ruleset`: a
// chain at this hook that drops by default and has no exception for containers, such as
// "inet filter forward". Those of iptables and firewalld do not count, because they get one.
std::string findDroppingChain(std::string_view ruleset, std::string_view hook);

}  // namespace cctl::shim
