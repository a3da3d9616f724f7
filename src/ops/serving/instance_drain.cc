#include "ops/serving/instance_drain.h"

#include <algorithm>

#include "model/core/primary.h"
#include "ops/advice/remedies.h"
#include "ops/serving/availability.h"

namespace cctl::ops {

Plan planInstanceDrain(const Snapshot& snapshot, const Placement& instances,
                       const Placement& reachable, Millis wait) {
  RecordStep record{instancesOf(instances)};
  for (const InstanceId& id : record.items)
    if (const Endpoint* published = snapshot.endpointOf(id.index)) {
      Endpoint& entry = record.entries.emplace_back(*published);
      entry.state = EndpointState::kDraining;
      entry.silent = entry.degraded = false;
    }
  return planOf(
      {record, DrainStep{.items = currentGenerations(reachable), .most = wait, .announces = true}});
}

Plan planInstanceUndrain(const Snapshot& snapshot, const Placement& instances) {
  Placement drained = instances;
  std::erase_if(drained, [&](const Placed& one) {
    return !isDrained(snapshot.published, one.instance.index);
  });
  const std::vector<InstanceId> ids = instancesOf(drained);
  return planOf({StartExistingStep{currentGenerations(drained)},
                 ObserveStep{.items = ids, .rechecks = true}, PublishStep{ids}});
}

Result<void> checkMayDrain(const Snapshot& snapshot, const Manifest& manifest,
                           const Placement& instances, const std::set<InstanceId>& serving,
                           bool allows_degraded) {
  const ServiceName& service = snapshot.service;
  const std::vector<InstanceId> ids = instancesOf(instances);
  const auto refuse = [&](const std::string& why, const char* label) {
    const Target first{service, ids.front().index};
    return fail(Code::kRefused, "{}: {}", first,
                withRemedies(why, {serviceStep(label, "stop", first)}));
  };
  if (manifest.isJob()) return refuse("a job gets no traffic", "Suspend its runs");
  if (manifest.isReplicaSet() || !primaryProbeOf(snapshot.published).empty())
    return refuse("its clients follow the primary", "Take it out");
  for (const InstanceId& id : ids)
    if (snapshot.endpointOf(id.index) == nullptr)
      return fail(Code::kRefused, "{} is {}, and gets no traffic", id,
                  isStopped(snapshot.desired, id.index) ? "stopped" : "not published");
  return checkMaySpare(snapshot, manifest, dipOf(ids, serving, "draining"), true, allows_degraded);
}

std::vector<InstanceId> withoutDrained(const Snapshot& snapshot, std::vector<InstanceId> ids) {
  std::erase_if(ids, [&](const InstanceId& id) { return isDrained(snapshot.published, id.index); });
  return ids;
}

}  // namespace cctl::ops
