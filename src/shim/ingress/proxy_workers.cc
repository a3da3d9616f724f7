#include "shim/ingress/proxy_workers.h"

#include <unistd.h>

#include <algorithm>

#include "base/digest.h"
#include "base/file.h"
#include "model/core/host_paths.h"
#include "model/core/route.h"
#include "shim/ingress/proxy_config.h"

namespace cctl::shim {
namespace {

constexpr size_t kNodeBytes = 6;
constexpr size_t kMostSuccessorLinks = 16;  // a worker holds a request for 30 seconds

}  // namespace

ProxyWorkers::ProxyWorkers(const std::string& root)
    : jail_(paths::join(paths::ingressDir(root), paths::kIngressJail)),
      next_(randomHex(kNodeBytes)) {}

bool ProxyWorkers::observe(const std::string& node) {
  if (node == current_ || node.empty() || !isAlphanumericOr("", node)) return false;
  if (!current_.empty()) links_.push_back(successorLinkOf(current_));
  if (links_.size() > kMostSuccessorLinks) links_.pop_front();
  current_ = node;
  std::erase(links_, successorLinkOf(node));
  for (const std::string& name : listDir(jail_).value_or(std::vector<std::string>()))
    if (name.starts_with(successorLinkOf("")) && std::ranges::count(links_, name) == 0)
      ::unlink(paths::join(jail_, name).c_str());
  // Without its link, a held request fails after its wait, which is no reason to stop.
  for (const std::string& name : links_) {
    [[maybe_unused]] const int made =
        ::symlink(paths::kIngressSuccessorSocket, paths::join(jail_, name).c_str());
  }
  if (node != next_) return false;
  next_ = randomHex(kNodeBytes);
  return true;
}

}  // namespace cctl::shim
