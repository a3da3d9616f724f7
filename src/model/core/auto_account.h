// The system accounts of `user: auto`.
#pragma once

#include <string>
#include <string_view>

namespace cctl {

// "cc-shop-1f0c93ab". It is the same on every host, and differs between clusters that share one.
std::string autoAccount(std::string_view cluster, std::string_view application);
bool isAutoAccount(std::string_view name);
// Whether a generation that runs as `account` has the user that a manifest's `user` asks for.
bool matchesUser(std::string_view account, std::string_view user);

}  // namespace cctl
