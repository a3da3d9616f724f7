#include "ops/guests/guest_plans.h"

#include <algorithm>

namespace cctl::ops {

std::optional<Placed> dataChangedBy(const Planned& planned) {
  const Intent& intent = planned.intent;
  const InstanceId id{intent.service(), 0};
  if (!intent.isRollout() || !intent.stateful) return std::nullopt;
  if (intent.handovers.contains(id)) return Placed{id, intent.handovers.at(id).from};
  const Placement started = itemsOf<StartStep>(planned.plan);
  for (const ObservedInstance& one : planned.snapshot.compared)
    if (Placed where{one.id, one.host};
        one.id == id && changesUser(one) && std::ranges::count(started, where) > 0)
      return where;
  return std::nullopt;
}

void planForStoppedGuests(const Placed& owner, std::vector<Planned>& plans) {
  for (Planned& guest : plans) {
    if (guest.snapshot.desired.data_of != owner.instance.service.str()) continue;
    for (ObservedInstance& one : guest.snapshot.compared)
      if (one.host == owner.host) one.running = one.wanted = one.ready = one.job_runs = false;
    guest.plan = planChange(guest.snapshot, guest.intent);
  }
}

}  // namespace cctl::ops
