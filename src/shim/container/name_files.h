// The /etc/hosts and /etc/resolv.conf of a container.
#pragma once

#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/cancel.h"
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
std::string privateResolvConf(std::string_view of_host, bool has_links);

// Writes them in place, so that it can be repeated while they are mounted.
[[nodiscard]] Result<void> writeNameFiles(const ContainerOrder& order);

// A container in the host's network has no resolver, so its copy of resolv.conf must stay current.
class ResolvConfFollower {
 public:
  // Create it before the copy is first written.
  ResolvConfFollower();
  // Rewrites the copy if the host's file has changed. Returns when to call it again.
  Deadline follow();

 private:
  std::string copied_;
};

}  // namespace cctl::shim
