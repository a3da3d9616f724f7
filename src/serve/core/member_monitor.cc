#include "serve/core/member_monitor.h"

#include "ops/doctor/remedies_host.h"
#include "ops/fleet/fleet_acceptors.h"

namespace cctl::serve {
namespace {

constexpr Millis kExamineEvery{10'000};
constexpr Millis kExaminePatience{2'000};  // a master that stops waits for this

}  // namespace

// A member that is behind catches up with the next request.
MemberFaults faultsOf(const ops::RegistryReport& report) {
  MemberFaults faults;
  for (const ops::MemberReport& one : report.members) {
    if (one.state == ops::MemberState::kOk || one.state == ops::MemberState::kBehind) continue;
    MemberFault& fault = faults[one.member.host];
    fault.why = one.why;
    if (one.state == ops::MemberState::kOtherDisk)
      fault.next = ops::forWipedMember(HostName(one.member.host), report.quorum);
    else if (one.state != ops::MemberState::kUnreachable)
      fault.next = ops::forMemberDisk(HostName(one.member.host));
  }
  return faults;
}

MemberFaults faultsOf(const ops::EtcdReport& report) {
  MemberFaults faults;
  for (const ops::EtcdEndpointReport& one : report.endpoints)
    if (!one.problem.empty()) faults[one.endpoint].why = one.problem;
  return faults;
}

MemberMonitor::MemberMonitor(ClusterAccess& cluster) : cluster_(cluster) {
  ticker_ = ops::systemRuntime().every(kExamineEvery, [this] {
    examine();
    return true;
  });
}

void MemberMonitor::examine() {
  ClusterModel& model = cluster_.model();
  const MasterView before = model.master();
  if (!before.loaded || !before.has_quorum) return;
  const std::shared_ptr<const Inventory> inventory = model.inventory();
  registry::QuorumOptions options = ops::quorumOptionsOf(*inventory);
  options.operation = kExaminePatience;
  MemberFaults faults;
  if (inventory->registry_engine == RegistryEngine::kEtcd) {
    if (std::exchange(etcd_for_, inventory) != inventory)
      etcd_ = ops::openEtcdRegisters(ops::etcdOptionsOf(*inventory, nullptr), cluster_.acceptors(),
                                     options);
    faults = faultsOf(ops::examineEtcd(*etcd_));
  } else {
    registry::QuorumRegisters registers(cluster_.acceptors(), options);
    const Result<ops::RegistryReport> report = ops::examineRegistry(registers);
    if (!report) return;  // the campaign reports a lost quorum
    faults = faultsOf(*report);
  }
  // What the failure detector knows of a host is newer than this.
  const auto snapshot = model.snapshot();
  std::erase_if(faults, [&](const auto& one) {
    return snapshot->stateOf(one.first).value_or(HostState::kUp) != HostState::kUp;
  });
  for (auto& [member, fault] : faults) {
    const auto known = before.unusable_members.find(member);
    fault.since =
        known != before.unusable_members.end() ? known->second.since : SystemClock().wall();
  }
  if (faults != before.unusable_members)
    model.updateMaster([&](MasterView& master) { master.unusable_members = faults; });
}

}  // namespace cctl::serve
