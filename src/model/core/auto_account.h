// The system accounts of `user: auto`.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

namespace cctl {

// "cc-shop-1f0c93ab". It is the same on every host, and differs between clusters that share one.
std::string autoAccount(std::string_view cluster, std::string_view application);
// Inline, because the protocol layer does not link the model.
inline bool isAutoAccount(std::string_view name) {
  const size_t dash = name.find_last_not_of("0123456789abcdef");
  return name.starts_with("cc-") && dash > 3 && name[dash] == '-' && name.size() == dash + 9;
}
// The user and group ID that a new account of that name takes, if it is free. Files on NFS or on a
// reattached disk then have the same owner on every host.
uint32_t preferredIdOf(std::string_view account);
// For a container: its user and group ID; see containerUser().
uint32_t autoId(std::string_view application);
bool isAutoId(uint32_t id);

}  // namespace cctl
