// SSH sessions that outlive a Fleet, so that the steps of a playbook log in to each host only once.
// Each step still greets the shims itself, and so knows nothing outdated of a host.
#pragma once

#include <map>
#include <memory>
#include <mutex>
#include <utility>

#include "base/cancel.h"
#include "model/core/names.h"
#include "ops/fleet/host_pool.h"
#include "transport/context.h"
#include "transport/host_link.h"

namespace cctl::ops {

// Thread-safe.
class KeptSessions {
 public:
  explicit KeptSessions(std::shared_ptr<ssh::SshContext> context) : context_(std::move(context)) {}

  // For the sessions that are to be kept.
  const std::shared_ptr<ssh::SshContext>& context() const { return context_; }

  void keep(const HostConnection& connection);
  // Gives a connection without a session the kept one, if the host still answers there. A step may
  // have rebooted it.
  void lend(HostConnection& connection, const CancelToken* cancel);

 private:
  const std::shared_ptr<ssh::SshContext> context_;
  std::mutex mutex_;
  std::map<HostName, std::shared_ptr<ssh::HostLink>> links_;
};

}  // namespace cctl::ops
