#include "serve/api/action_basis.h"

#include <algorithm>
#include <array>
#include <map>
#include <set>

#include "base/digest.h"
#include "base/split.h"
#include "model/commands/command_row.h"
#include "model/config/spec.h"
#include "model/place/placement.h"
#include "ops/checkout/checkout.h"
#include "ops/state/history.h"
#include "ops/state/lock.h"
#include "ops/state/open_change.h"
#include "ops/state/operator_state.h"
#include "ops/state/records.h"

namespace cctl::serve {
namespace {

std::string decisionsText(const ServiceName& service, const ops::Desired& desired) {
  const ops::OpenChange open = ops::openChangeOf(desired);
  std::string text =
      fmt::format("{} {} {} {} {} {}", service, desired.version, desired.spec_digest, open.version,
                  open.spec, desired.changes.last ? desired.changes.last->id : "");
  for (const auto& [index, host] : desired.placement)
    text += fmt::format(" {}@{}{}", index, host, ops::isStopped(desired, index) ? "!" : "");
  return text + "\n";
}

using DesiredByService = std::map<ServiceName, ops::Desired>;

// A rebalance plans from where all instances are, and from which hosts are drained.
bool plansForCluster(const ActionRequest& request) {
  const CommandRow* row = findCommandRow(request.command.words);
  return row != nullptr && row->api == ApiSubject::kServiceOrCluster;
}

// For a host, these are the services that are on it, or may return to it.
Result<DesiredByService> servicesOfRequest(registry::Registers& registers,
                                           const Inventory& inventory,
                                           const ActionRequest& request) {
  if (plansForCluster(request)) return ops::readAllDesired(registers);
  DesiredByService found;
  const CommandRow* row = findCommandRow(request.command.words);
  if (row == nullptr || row->api == ApiSubject::kOwnGroup) return found;
  for (const std::string& name : request.services)
    for (const ServiceName& process : inventory.processesOf(ServiceName(name))) {
      CCTL_TRY(found[process], ops::readDesired(registers, process));
    }
  if (request.host.empty()) return found;
  CCTL_TRY(const ops::HostMark mark, ops::readHostMark(registers, HostName(request.host)));
  CCTL_TRY(const auto all, ops::readAllDesired(registers));
  for (const auto& [service, desired] : all)
    if (std::ranges::count(mark.moved, service, &InstanceId::service) > 0 ||
        std::ranges::any_of(desired.placement,
                            [&](const auto& placed) { return placed.second == request.host; }))
      found.emplace(service, desired);
  return found;
}

// The other actions use only what is deployed.
bool readsManifests(const ActionRequest& request) {
  constexpr std::array<std::string_view, 4> kActions = {"deploy", "rollback", "scale", "migrate"};
  return !request.host.empty() || plansForCluster(request) ||
         std::ranges::contains(kActions, request.command.words.front());
}

std::string manifestText(const Inventory& inventory, const ServiceName& service) {
  const Manifest* manifest = inventory.findService(service);
  if (manifest == nullptr) return "";
  return fmt::format("{} {} {}\n", manifestDigest(inventory, service),
                     ops::variablesDigest(inventory, service),
                     fmt::join(eligibleHosts(inventory, *manifest), " "));
}

// These entries of a history decide nothing, and no user has seen them coming.
bool isSideEffect(const ops::ChangeRecord& change) {
  return change.isOneOffCommand() || change.action.starts_with("on-change") ||
         change.action == "take-over" || change.action == "host-down";
}

struct NewestOperation {
  std::string id{};  // the same while it runs and after its end
  bool runs = false;
};

// Other than the request's own.
Result<NewestOperation> newestOperationOf(registry::Registers& registers,
                                          const ServiceName& service, const ActionRequest& request,
                                          Moment moment) {
  constexpr uint64_t kEntriesRead = 10;
  CCTL_TRY(const auto lock, ops::readLock(registers, service.str()));
  const bool is_own = lock && moment == Moment::kUnderLock &&
                      lock->holder.command == request.command.text() &&
                      lock->holder.identity == identityOfToken(request.token, "");
  if (lock && !is_own && !isSideEffect(lock->holder)) return NewestOperation{lock->holder.id, true};
  CCTL_TRY(const ops::History history, ops::readHistory(registers, service, kEntriesRead));
  NewestOperation newest;
  for (const ops::HistoryEntry& entry : history.entries)
    if (!isSideEffect(entry.change)) newest.id = entry.change.id;
  return newest;
}

struct BasisParts {
  std::string inputs{};  // manifests and drained hosts, which no awaited operation may change
  std::string decisions{};
  std::string operations{};  // the newest one of each service; only with `lock_wait`
  bool would_wait = false;
};

Result<BasisParts> readBasisParts(registry::Registers& registers, const Inventory& inventory,
                                  const ActionRequest& request, Moment moment) {
  BasisParts parts;
  CCTL_TRY(const DesiredByService services, servicesOfRequest(registers, inventory, request));
  for (const auto& [service, desired] : services) {
    if (readsManifests(request)) parts.inputs += manifestText(inventory, service);
    parts.decisions += decisionsText(service, desired);
    if (request.command.lock_wait.empty()) continue;
    CCTL_TRY(const NewestOperation newest, newestOperationOf(registers, service, request, moment));
    parts.operations += newest.id + "\n";
    parts.would_wait |= newest.runs;
  }
  if (plansForCluster(request)) {
    CCTL_TRY(const std::set<HostName> drained, ops::readDrained(registers));
    parts.inputs += fmt::format("drained {}\n", fmt::join(drained, " "));
  }
  for (std::string* text : {&parts.inputs, &parts.decisions, &parts.operations})
    *text = sha256Hex(*text).substr(0, 16);
  return parts;
}

}  // namespace

Result<std::string> readBasis(registry::Registers& registers, const Inventory& inventory,
                              const ActionRequest& request) {
  CCTL_TRY(const BasisParts parts,
           readBasisParts(registers, inventory, request, Moment::kBeforeLock));
  return fmt::format("{}-{}-{}", parts.inputs, parts.decisions,
                     parts.would_wait ? parts.operations : "0");
}

Result<bool> basisHolds(registry::Registers& registers, const Inventory& inventory,
                        const ActionRequest& request, Moment moment) {
  CCTL_TRY(const BasisParts now, readBasisParts(registers, inventory, request, moment));
  const std::vector<std::string_view> then = splitAt(request.basis, "-");
  return then.size() == 3 && then[0] == now.inputs &&
         (then[1] == now.decisions || then[2] == now.operations);
}

}  // namespace cctl::serve
