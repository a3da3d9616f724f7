// The last stage of every changing command.
#pragma once

#include "ops/change/request.h"
#include "ops/engine/sync.h"

namespace cctl::ops {

struct CommandEnd {
  Propagation so_far{};
  // The last transaction, unless the hosts have been brought up to date since.
  std::optional<Changed> unsynced = Changed();
  Sent sent{};
  bool is_stored = false;  // the masters have `sent` already
  bool orders_certificates = false;
};

// Records the checkout, updates the masters and the hosts, and reports on the ingress. Call it once
// for each command that has begun to change something, also after a failure.
Propagation finish(Operation& operation, const CommandEnd& end = {});

// finish(), unless the options are those of a step in a larger command.
Propagation finishOrSync(Operation& operation, const ChangeOptions& options, const CommandEnd& end);

// A command of one transaction, which changes no service's settings.
[[nodiscard]] Result<Propagation> runChange(Operation& operation, const ChangeRequest& request,
                                            const Work& work);

}  // namespace cctl::ops
