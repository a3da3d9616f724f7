// What every operation is given: the hosts, the registers, whom to tell, and who orders.
#pragma once

#include <atomic>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <set>
#include <string>
#include <string_view>

#include "base/cancel.h"
#include "model/config/dependency_graph.h"
#include "model/place/host_size.h"
#include "ops/core/propagation.h"
#include "ops/fleet/event.h"
#include "ops/fleet/host_pool.h"
#include "ops/state/commits.h"
#include "ops/state/fenced_registers.h"
#include "ops/state/identity.h"
#include "ops/state/records.h"

namespace cctl::ops {

// How an operation gets the values of secrets, and which hosts keep them (core/secret_values.h).
struct SecretAccess {
  bool runs_sources = true;    // false in a master: it uses only the values that hosts keep
  std::set<HostName> masters;  // keep a copy; empty: as the inventory says
  // Each source runs at most once per command, because it may ask for a passphrase.
  struct Resolved {
    std::mutex mutex;
    std::map<std::string, std::string> by_source;
  };
  std::shared_ptr<Resolved> resolved = std::make_shared<Resolved>();
  // If set, a source's command gets the terminal. Called with true before that, and false after.
  std::function<void(bool)> on_prompt{};
};

// The warnings that a command has given, so that it gives each only once. Thread-safe.
class ReportedOnce {
 public:
  bool isNew(const std::string& key) {
    const std::lock_guard lock(mutex_);
    return keys_.insert(key).second;
  }

 private:
  std::mutex mutex_;
  std::set<std::string> keys_;
};

// What a command knows of the operator's checkout (core/checkout.h).
struct CheckoutState {
  std::optional<Result<GitCommit>> commit;
  std::atomic<bool> has_yielded = false;  // the command has kept a change that the checkout lacks
  std::mutex mutex;                       // guards what follows
  std::map<std::string, std::string> digest_keys;  // by ID
  std::map<std::string, bool> ancestors;  // by commit: whether the checkout descends from it
  std::map<std::string, std::vector<GitCommit>> logs;              // by file
  std::map<std::string, std::map<std::string, std::string>> past;  // its files, by commit
};

// The sizes of hosts, as far as a command has learned them (engine/host_sizes.h).
struct KnownSizes {
  std::mutex mutex;                                    // guards what follows
  std::map<HostName, std::optional<HostSize>> probed;  // nullopt: the host did not answer
  std::optional<std::map<HostName, HostSize>> from_leader;
};

struct HostAnswers;
class RecentReads;

struct Operation {
  HostPool& fleet;
  FencedRegisters& registers;
  EventSink& events;
  const CancelToken* cancel;
  Identity identity;
  std::string command;  // as typed
  // For tests that break off at every step: called with the name of each before it is done.
  std::function<void(std::string_view)> on_step = {};
  // Hosts that once did not take names: told at the end, and not waited for again until then.
  std::set<HostName> deaf = {};
  std::string remark = {};  // behind the command, in the journals of hosts
  // Manifests as they were deployed, once somebody asked for them: see engine/deployed.h.
  std::shared_ptr<const ServiceMap> deployed = {};
  // Dependent services that this command starts later. Their running instances wait for that.
  std::set<ServiceName> starting = {};
  std::set<ServiceName> failed_dependents = {};  // whose reload or restart by this command failed
  SecretAccess secrets = {};
  std::shared_ptr<ReportedOnce> reported = std::make_shared<ReportedOnce>();
  // Asks the operator. Set only by the commands that may weaken the masters' `sign_off`.
  std::function<bool(const std::string& question)> confirm_sign_off = {};
  std::shared_ptr<CheckoutState> checkout = std::make_shared<CheckoutState>();
  const HostAnswers* answers = nullptr;  // set only in the operation of a CommandSnapshot
  // In a master: called once a transaction has its locks. An error ends it before any change.
  std::function<Result<void>()> on_locked = {};
  bool allows_degraded = false;  // it may stop an instance that its service cannot spare
  std::shared_ptr<KnownSizes> sizes = std::make_shared<KnownSizes>();
  RecentReads* recent = nullptr;  // set only in one of a command's several tasks

  const Inventory& inventory() const { return fleet.inventory(); }
  Runtime& runtime() const { return fleet.runtime(); }
  protocol::Caller caller(uint64_t token) const {
    return {identity.text(), command + remark, token};
  }
  bool isCancelled() const { return cancel != nullptr && cancel->cancelled(); }
  void warnOnce(const std::string& subject, const std::string& text) const {
    if (reported->isNew(subject + text)) events.warning(subject, text);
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
    return {.fleet = fleet,
            .registers = source,
            .events = listener,
            .cancel = cancel,
            .identity = identity,
            .command = command,
            .on_step = on_step,
            .deaf = deaf,
            .remark = std::move(text),
            .deployed = deployed,
            .starting = starting,
            .failed_dependents = failed_dependents,
            .secrets = secrets,
            .reported = reported,
            .confirm_sign_off = confirm_sign_off,
            .checkout = checkout,
            .answers = answers,
            .on_locked = on_locked,
            .allows_degraded = allows_degraded,
            .sizes = sizes,
            .recent = recent};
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
