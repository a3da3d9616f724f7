// How far a plan has come, as a value, and the steps that undo it.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "model/plan/plan.h"
#include "protocol/generation_spec.h"
#include "protocol/instances.h"

namespace cctl::ops {

struct InstanceFailure {
  // What `problem` says, so that a report does not repeat it.
  enum class Kind {
    kOther,
    kExitedAtStart,  // how the new process has ended by itself
    kNotReady,       // why the shim has given up the start, with the probe's last answer
  };

  InstanceId id;
  HostName host;
  std::string problem;
  std::string health_answer{};
  std::optional<protocol::ExitReport> exit{};
  bool unreachable = false;                // its host did not answer; counts for max_unreachable
  std::vector<std::string> ports_taken{};  // by another process
  Error cause{};                           // if a request has failed
  bool is_renewed = false;                 // it keeps its new generation
  bool exceeds_budget = false;             // only a recovery has gone on past it
  Kind kind = Kind::kOther;
  std::string text() const { return fmt::format("{} on {}: {}", id, host, problem); }
};
// For a request to its host that ended in `error`, or a start that did not make it ready.
InstanceFailure failureOf(const InstanceId& id, const HostName& host, const Error& error);
InstanceFailure failureOf(const Placed& where, const protocol::StartReply& reply);

// A generation that the plan has started, restarted or reloaded.
struct Running {
  HostName host;
  int generation = 0;
  Version version;
  std::map<std::string, int> ports;
  std::optional<int> restarts = 0;  // when it was first observed; nullopt: not known
  int before = 0;                   // the generation that a boot would have started
  bool is_job = false;
  std::string bound_address{};  // empty: it listens at its host's published address
  std::string primary_probe{};
  bool was_impaired = false;  // before its reload, which is therefore not to blame
  bool is_reloaded = false;
  bool is_watched = false;  // see Wave::watched; an exit with status 0 is then no failure
};

// What steps have done.
struct Results {
  std::map<InstanceId, Running> started{};
  std::map<InstanceId, protocol::GenerationSpec> previous_configs{};
  std::vector<InstanceId> signalled{};           // or reconfigured, or stopped on request
  std::vector<InstanceFailure> failures{};       // later steps skip these instances
  std::vector<InstanceFailure> late_failures{};  // nothing is undone for their sake
  Placement removed{};
  Placement relocated{};  // new places that may have been recorded
  std::vector<Move> handed_over{};
  std::vector<InstanceId> ended_runs{};  // jobs whose run was stopped before it had finished
  std::set<InstanceId> stopped{};        // their hosts have confirmed the stop of the old process
  std::set<InstanceId> down{};           // no generation that clients knew runs
  std::set<InstanceId> pinned{};         // new generations that stay, because clients may use them
  std::set<InstanceId> repaired{};       // those of `pinned` that serve, and were down before
  std::vector<Error> undo_errors{};
  std::string shares{};    // of failed requests, if visitors have come
  bool is_marked = false;  // a MarkStep may have been recorded
  bool views_unreachable = false;
  bool has_swapped = false;
};

struct StepResult {
  Results results{};
  std::vector<InstanceId> ended{};      // no longer count as started
  std::vector<InstanceId> committed{};  // past their point of no return
  std::vector<Endpoint> adopted{};      // published, and now part of the state before the plan
  std::optional<Step> rest{};           // to run once the failures are dealt with
  std::optional<Error> error{};
  std::vector<InstanceId> published{};  // by a StartStep; an undo withdraws them first
};

struct Progress {
  // The state before the plan.
  std::vector<Endpoint> published;
  ServiceState before;
  std::set<std::string> answering_ports;  // by name
  std::set<InstanceId> first_there;
  Placement to_start;  // by this plan, and by those that succeed or fail with it
  // What a recovery needs to tell a bad host from a bad program.
  std::set<InstanceId> renewed;     // by this plan
  std::set<HostName> proven_hosts;  // the target served there before the plan
  bool may_fail_wholly = false;     // it has one host, and its application has others

  std::vector<Step> done;  // includes a step that failed half-way
  size_t wave_start = 0;   // the index in `done` of the current wave's first step
  std::map<size_t, std::vector<OldGeneration>> replaced;  // by wave_start
  Placement discarded_alone;      // failed, and still known to a host that had no such instance
  std::set<InstanceId> standbys;  // that were ready when the current wave began
  std::map<InstanceId, size_t> keeps;    // Wave::keeps, by the instances that the wave publishes
  bool heeds_lapses = false;             // see Plan
  std::set<InstanceId> excused;          // see Plan
  bool fails_visitors = false;           // `upgrade.errors` has ended the plan
  std::vector<OldGeneration> pre_stops;  // of Plan::pre_stops, those that have not run
  Results results;

  std::optional<Error> error;      // ended the plan early
  std::optional<Error> spent;      // it ends without a rollback, as its policy or its peers demand
  std::optional<Error> lock_lost;  // so nothing could be undone
  bool is_undoable =
      true;  // false: the error came before the first wave, or from a degraded replica set

  std::set<InstanceId> failed() const;
  std::set<HostName> lostHosts() const;
};

void beginWave(Progress& progress, const Wave& wave);
void advance(Progress& progress, StepResult step);

// These take the steps out of `progress`, and return one wave for each, last step first.
Plan planUndo(Progress& progress, size_t from);
Plan planUndoAlone(Progress& progress, const std::set<InstanceId>& ids);

struct PlanOutcome {
  // kRolledBack: all is as before. kPartial: not everything could be undone. kCancelled: the
  // current wave was undone, or every wave of a plan without budgets. kFailed: it ended without a
  // rollback, as the policy asks.
  std::optional<Error> error;
  std::vector<InstanceFailure> failures;
  std::set<HostName> lost;
  Results results;
  bool went_through = false;     // every wave ran, whatever `error` says
  bool ended_as_before = false;  // interrupted in its first wave, which was undone
  bool unrecorded = false;       // it went through, but `error` kept it from being committed
  bool ended_in_watch = false;   // it is committed, and `error` is that of the watch afterwards

  bool failedAt(const Placed& place) const;  // a stop that was not clean does not count
};

}  // namespace cctl::ops
