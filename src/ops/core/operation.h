// What every operation is given: the hosts, the registers, whom to tell, and who orders.
#pragma once

#include <functional>
#include <string>
#include <string_view>

#include "ops/core/operation_shared.h"
#include "ops/core/propagation.h"
#include "ops/fleet/event.h"
#include "ops/fleet/host_pool.h"
#include "ops/state/fenced_registers.h"
#include "ops/state/records.h"

namespace cctl::ops {

struct Operation : OperationShared, OperationNotes {
  Operation(HostPool& hosts, FencedRegisters& source, EventSink& listener, const CancelToken* token,
            Identity who, std::string typed, std::function<void(std::string_view)> step_hook = {})
      : OperationShared{hosts, token, std::move(who), std::move(typed), std::move(step_hook)},
        registers(source),
        events(listener) {}
  Operation(const Operation& other, FencedRegisters& source, EventSink& listener)
      : OperationShared(other), OperationNotes(other), registers(source), events(listener) {}

  FencedRegisters& registers;
  EventSink& events;

  const Inventory& inventory() const { return fleet.inventory(); }
  Runtime& runtime() const { return fleet.runtime(); }
  protocol::Caller caller(uint64_t token) const {
    return {identity.text(), command + remark, token};
  }
  bool isCancelled() const { return cancel != nullptr && cancel->cancelled(); }
  void warnOnce(const std::string& subject, const std::string& text) const {
    if (reported->isNew(subject + text)) events.warning(subject, text);
  }
  void noteUncleanStop(const Placed& where, const std::string& problem) const {
    events.warning(where.instance.text(), problem);
    unclean_stops->add({where, problem});
  }
  void reached(std::string_view step) const {
    if (on_step) on_step(step);
  }
  protocol::InstanceRef ref(const InstanceId& id) const { return {id.service.str(), id.index}; }
  // After work that was done with a copy.
  void takeFindings(const Operation& copy) {
    deaf = copy.deaf;
    remark = copy.remark;
    deployed = copy.deployed;
    failed_dependents = copy.failed_dependents;
  }
  // The same, told to others and with a remark.
  Operation with(EventSink& listener, std::string text) const {
    return with(listener, std::move(text), registers);
  }
  Operation with(EventSink& listener, std::string text, FencedRegisters& source) const {
    Operation copy(*this, source, listener);
    copy.remark = std::move(text);
    return copy;
  }
};

// Time limits of single requests; starts and stops add what the manifest allows.
constexpr Millis kRequestTimeout{15'000};

// requestOf(host) to each of them, side by side; replies in their order. For what is done at once.
template <typename Reply = protocol::Empty, typename RequestOf>
std::vector<Result<Reply>> callEach(Operation& operation, const std::vector<HostConnection*>& hosts,
                                    const RequestOf& requestOf,
                                    const CancelToken* cancel = nullptr) {
  return forEachOf<Reply>(operation.fleet, hosts, [&](const HostConnection* host) {
    return host->shim->call<Reply>(requestOf(*host), Deadline::in(kRequestTimeout), cancel);
  });
}

// Runs independent tasks side by side, so that their round trips overlap.
inline void runTogether(const Operation& operation,
                        const std::vector<std::function<void()>>& tasks) {
  operation.runtime().forEach(tasks.size(), tasks.size(), [&](size_t i) { tasks[i](); });
}

// All hosts of the inventory, in its order.
std::vector<HostName> allHosts(const Inventory& inventory);

// Those of `hosts` that are connected; the others go to `errors`. Blocks until each is one or the
// other.
std::vector<HostConnection*> connectedOf(HostPool& fleet, const std::vector<HostName>& hosts,
                                         HostErrors& errors);
std::vector<HostConnection*> connectedOf(HostPool& fleet, const std::vector<HostName>& hosts);
std::vector<HostName> namesOf(const std::vector<HostConnection*>& hosts);

// By codeOf() of host_errors.h, where no answer and no shim are out of reach; names them, folded.
Error describeHostErrors(const HostErrors& errors);

// The hosts that a change concerns, as far as they can be used.
struct ConcernedHosts {
  std::vector<HostConnection*> connected;
  std::vector<HostName> skipped;  // unreachable and left out on request, each with a warning
};

// Blocks until each is connected or has failed. Fails before any change when one cannot be used,
// unless `may_miss` hosts allow it; kCancelled in any case.
[[nodiscard]] Result<ConcernedHosts> awaitConcerned(Operation& operation,
                                                    const std::vector<HostName>& hosts,
                                                    size_t may_miss);
// The same for hosts that no option can skip.
[[nodiscard]] Result<std::vector<HostConnection*>> requireHosts(Operation& operation,
                                                                const std::vector<HostName>& hosts);
// What --skip-unreachable allows.
constexpr size_t kAnyNumber = SIZE_MAX;

// Warns with the first `effect` on a host. Later ones are steps, which only --verbose shows.
void warnOfUnreachable(const Operation& operation, const HostName& host, const std::string& effect);
// The same if `error` says that the host is unreachable, and otherwise a warning of its own.
void warnOfHost(const Operation& operation, const HostName& host, const Error& error,
                const std::string& effect);

}  // namespace cctl::ops
