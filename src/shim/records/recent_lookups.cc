#include "shim/records/recent_lookups.h"

#include "shim/os/proc.h"

namespace cctl::shim {

void RecentLookups::add(const std::string& service, const Process& process, SteadyTime now) {
  latest_[{service, process.pid}] = {process, now};
  if (now < next_pruning_) return;
  next_pruning_ = now + kRemembered;
  std::erase_if(latest_, [&](const auto& one) { return now - one.second.at > kRemembered; });
}

LookupClients RecentLookups::clientsOf(const std::string& service, SteadyTime now) const {
  LookupClients clients;
  for (const auto& [key, lookup] : latest_) {
    if (key.first != service || now - lookup.at > kRemembered) continue;
    const Process& process = lookup.process;
    if (aliveProcess(process.pid, process.start_ticks))
      clients.pids.insert(process.pid);
    else if (const auto leader = readProcStat(process.session);
             leader && !leader->dead() && leader->start_ticks <= process.start_ticks)
      clients.session_leaders.insert(process.session);
  }
  return clients;
}

}  // namespace cctl::shim
