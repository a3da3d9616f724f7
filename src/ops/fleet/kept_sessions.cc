#include "ops/fleet/kept_sessions.h"

namespace cctl::ops {

void KeptSessions::keep(const HostConnection& connection) {
  const std::lock_guard lock(mutex_);
  if (connection.link) links_[connection.name] = connection.link;
}

void KeptSessions::lend(HostConnection& connection, const CancelToken* cancel) {
  // A host that is slower than this only costs a new login.
  constexpr Millis kAnswersWithin{2'000};
  std::unique_lock lock(mutex_);
  const auto kept = links_.extract(connection.name);
  lock.unlock();
  if (connection.link || !kept) return;
  ssh::ExecRequest probe;
  probe.command = "true";
  if (kept.mapped()->exec(probe, Deadline::in(kAnswersWithin), cancel))
    connection.link = kept.mapped();
}

}  // namespace cctl::ops
