// The /etc/hosts and /etc/resolv.conf of a container.
#pragma once

#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/result.h"
#include "shim/container/order.h"

namespace cctl::shim {

inline constexpr char kHostResolvConf[] = "/etc/resolv.conf";
inline constexpr char kNameOfHost[] = "host.docker.internal";

std::vector<std::string_view> wordsBeforeComment(std::string_view line);

// The names of a private network, with their addresses. The first of equal names counts. Pure.
std::vector<std::pair<std::string, std::string>> ownNames(const ContainerOrder& order);

// For a private network, from the text of the host's file. Pure.
std::string privateHosts(const ContainerOrder& order, std::string_view of_host);
std::string privateResolvConf(std::string_view of_host);

// Writes them in place, so that it can be repeated while they are mounted.
[[nodiscard]] Result<void> writeNameFiles(const ContainerOrder& order);

}  // namespace cctl::shim
