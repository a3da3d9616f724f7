// What the copies of an Operation share, and what each has for itself.
//
// An Operation is not thread-safe, so each task of a command works with a copy. The plain members
// of OperationShared are copied. What its other members point to is thread-safe, and common to all
// copies. Each copy has its own notes, and may have its own registers and events.
#pragma once

#include <atomic>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/cancel.h"
#include "model/config/dependency_graph.h"
#include "model/place/host_size.h"
#include "ops/core/known_specs.h"
#include "ops/core/unclean_stops.h"
#include "ops/fleet/host_pool.h"
#include "ops/state/commits.h"
#include "ops/state/identity.h"

namespace cctl::ops {

using SentSecrets = std::map<ServiceName, SecretValues>;

// How an operation gets the values of secrets, and which hosts keep them (secrets/secret_values.h).
struct SecretAccess {
  bool runs_sources = true;    // false in a master: it uses only the values that hosts keep
  std::set<HostName> masters;  // keep a copy; empty: as the inventory says
  // Each source runs at most once per command, because it may ask for a passphrase.
  struct Resolved {
    std::mutex mutex;
    std::map<std::string, std::string> by_source;
    std::map<std::string, Error> of_hosts;  // why a host has no value, by source and key
  };
  std::shared_ptr<Resolved> resolved = std::make_shared<Resolved>();
  // If set, a source's command gets the terminal. Called with true before that, and false after.
  std::function<void(bool)> on_prompt{};
  std::shared_ptr<const SentSecrets> sent{};  // by a team's client, in the place of its sources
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

struct ContentMemory;

// What a command knows of the operator's checkout (checkout/checkout.h).
struct CheckoutState {
  std::optional<Result<GitCommit>> commit;
  std::atomic<bool> has_yielded = false;  // the command has kept a change that the checkout lacks
  std::mutex mutex;                       // guards what follows
  std::map<std::string, std::string> digest_keys;  // by ID
  std::map<std::string, bool> ancestors;        // by commit: whether the checkout descends from it
  std::map<std::string, bool> is_behind;        // see gitIsBehind()
  std::map<std::string, std::string> based_on;  // by file; see acceptEdit()
  std::set<std::string> kept_secrets;  // "SERVICE.NAME" of those that differ from the checkout's
  std::map<std::string, std::vector<GitCommit>> logs;                  // by file
  std::map<std::string, std::map<std::string, std::string>> past;      // its files, by commit
  std::shared_ptr<const std::map<std::string, std::string>> files;     // see checkout/parsed_once.h
  std::pair<uint64_t, std::shared_ptr<const ContentMemory>> recorded;  // with its revision
};

// The sizes of hosts, as far as a command has learned them (placement/host_sizes.h).
struct KnownSizes {
  std::mutex mutex;                                    // guards what follows
  std::map<HostName, std::optional<HostSize>> probed;  // nullopt: the host did not answer
  std::optional<std::map<HostName, HostSize>> from_leader;
};

struct HostAnswers;
class RecentReads;
class StartTurns;

struct OperationShared {
  HostPool& fleet;
  const CancelToken* cancel;
  Identity identity;
  std::string command;  // as typed
  // For tests that inject faults: called with the name of each step before it is done.
  std::function<void(std::string_view)> on_step{};
  SecretAccess secrets{};
  bool allows_degraded = false;  // it may stop an instance that its service cannot spare
  // Asks the operator. Set only by the commands that may weaken the masters' `sign_off`.
  std::function<bool(const std::string& question)> confirm_sign_off{};
  // In a master: called once a transaction has its locks. An error ends it before any change.
  std::function<Result<void>()> on_locked{};
  bool allows_overcommit = false;    // it may exceed a host's memory with a `limits.reserve`
  bool vacates_hosts = false;        // it moves or drains, and so waits longer for the run of a job
  std::optional<Millis> run_wait{};  // the operator's limit for that wait
  std::set<HostName> draining{};     // its hosts, of which the registry may not show all as drained
  // In a master: the token that has interrupted the command, or "".
  std::function<std::string()> interrupted_by{};
  std::string team{};  // in a master: that of the token, whose limits bind the command

  // What any copy learns, all of them know.
  std::shared_ptr<ReportedOnce> reported = std::make_shared<ReportedOnce>();
  std::shared_ptr<CheckoutState> checkout = std::make_shared<CheckoutState>();
  std::shared_ptr<KnownSpecs> specs = std::make_shared<KnownSpecs>();
  std::shared_ptr<KnownSizes> sizes = std::make_shared<KnownSizes>();
  std::shared_ptr<UncleanStops> unclean_stops = std::make_shared<UncleanStops>();
  const HostAnswers* answers = nullptr;  // set only in the operation of a CommandSnapshot
  RecentReads* recent = nullptr;         // set only in one of a command's several tasks
  StartTurns* start_turns = nullptr;     // set only while those share the bounds of hosts
};

// What a copy notes for itself. takeFindings() brings it back.
struct OperationNotes {
  // Hosts that have missed a push of endpoints. The command does not wait for them again before its
  // end.
  std::set<HostName> deaf{};
  std::string remark{};                          // follows the command in the journals of hosts
  std::shared_ptr<const ServiceMap> deployed{};  // a cache; see rendering/deployed.h
  // Dependent services that this command starts later. Their running instances wait for that.
  std::set<ServiceName> starting{};
  std::set<ServiceName> failed_dependents{};  // whose reload or restart by this command failed
};

}  // namespace cctl::ops
