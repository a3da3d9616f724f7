// What a master adds to the cluster's audit: the refusals of tokens, and the use of login links.
#pragma once

#include <map>
#include <mutex>
#include <string>

#include "base/clock.h"
#include "serve/core/cluster_access.h"

namespace cctl::serve {

// Thread-safe. Its calls block while they write to the registry.
class AccessAudit {
 public:
  // Both must outlive this.
  AccessAudit(ClusterAccess& cluster, const Clock& clock) : cluster_(cluster), clock_(clock) {}

  // The audit gets the first refusal of each token and hour, so that no token can flood it. The
  // master's log also has the next ones.
  void noteRefusal(const std::string& token, const std::string& request, const std::string& why);
  void noteLogin(const std::string& peer);

 private:
  struct Refusals {
    WallTime hour{};
    int count = 0;
    bool is_recorded = false;
  };

  ClusterAccess& cluster_;
  const Clock& clock_;
  std::mutex mutex_;
  std::map<std::string, Refusals> by_token_;
};

}  // namespace cctl::serve
