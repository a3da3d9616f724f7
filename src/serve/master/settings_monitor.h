// The leader gives alerts and views to the hosts that missed the command that changed them.
#pragma once

#include <mutex>
#include <set>
#include "serve/master/master_context.h"

namespace cctl::serve {

// Thread-safe.
class SettingsMonitor {
 public:
  explicit SettingsMonitor(const MasterContext& context) : context_(context) {}

  // Checks these hosts soon, if this master leads: after a new session, inventory or term.
  void suspect(const std::vector<HostName>& hosts);

 private:
  void repair();

  const MasterContext& context_;
  std::mutex mutex_;
  std::set<HostName> suspects_;
};

}  // namespace cctl::serve
