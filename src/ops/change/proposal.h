// The result of `decide`: all the work of a command, and what speaks against it.
#pragma once

#include "model/plan/planned_change.h"
#include "ops/advice/next_step.h"
#include "ops/change/wanted.h"
#include "ops/state/hook_record.h"

namespace cctl::ops {

// What one service comes to.
struct ServicePlan {
  ServiceName service;
  Goal goal = Goal::kRollOut;
  Version version;  // empty: there is none to converge to
  bool names_version = false;
  std::string retired;         // that it was, and what brings it back
  std::string deploy_command;  // set if it has no version
  std::string unfinished;      // the version of a rollout that has not ended
  std::string open_text;       // what that rollout is
  Remedies remedies;
  std::string under_way;       // who holds its lock
  std::optional<Scale> scale;  // in effect now
  bool ends_scale = false;     // by an edit of the count
  bool is_blocked = false;     // the inventory has changes that its waiting canary keeps out

  // The work.
  std::shared_ptr<const Inventory> inventory;  // has the manifest of `planned`
  PlanInput planned;
  Plan plan;
  std::vector<DeployHook> hooks;
  std::vector<std::string> routes;     // one text for each that changes
  std::vector<std::string> addresses;  // the same, for the endpoints of processes that stay
  std::string stale_lock;              // its holder
  bool edited = false;                 // only the registry changes
  bool secrets_behind = false;         // a host lacks its current values, and no instance changes
  bool backup_is_open = false;   // an instance awaits its restore, or its first backup has failed
  bool ends_https = false;       // for a name with an issued certificate
  bool restores_secret = false;  // to a value that somebody else has replaced
  std::vector<DependantChange> dependants;
  std::vector<HostName> skipped;

  // What the plan rests on.
  std::string deployed;  // version
  std::string spec_digest;
  std::string release_digest;
  uint64_t desired_revision = 0;
  uint64_t endpoints_revision = 0;
  std::map<ServiceName, uint64_t> needs;

  std::vector<PlannedChange> changes() const { return changesOf(planned, plan); }
  bool isGone() const { return goal == Goal::kRemove; }
  bool keepsCanary() const { return goal == Goal::kKeepCanary; }
};

enum class Severity {
  kWarning,
  kRefusal,  // `plan` still shows the work
  kInvalid,  // there is no plan that could work
};

struct Objection {
  Severity severity = Severity::kWarning;
  std::string subject{};  // of a warning
  Error error{};
  std::optional<NextStep> next{};

  Error withAdvice() const;
};

struct Proposal {
  // Dependencies first and removals last, but a service gives up a fixed port before another takes
  // it.
  std::vector<ServicePlan> services;
  // Those with work, as indexes. The services of a group succeed or roll back together.
  std::vector<std::vector<size_t>> groups;
  std::vector<Objection> objections;
  std::optional<Error> blocked;  // kPartial: a waiting canary keeps a change out
  std::set<HostName> drained;
  std::map<HostName, std::vector<std::string>> settings;  // "views" that a host lacks

  // The only meaning of "nothing to do".
  bool empty() const { return groups.empty() && !blocked; }
  bool changesInstances() const;
  bool hasRemovals() const;
};

// Reports the warnings, each once in a command. Fails if an objection has severity `least` or
// more, and then lists all refusals.
[[nodiscard]] Result<void> acceptProposal(const Operation& operation, const Proposal& proposal,
                                          Severity least = Severity::kRefusal);

}  // namespace cctl::ops
