#include "serve/core/service_problems.h"

#include <algorithm>

#include "base/text.h"
#include "model/config/master_service.h"
#include "model/core/consul_service.h"
#include "model/core/lasting_paths.h"
#include "model/core/node_set.h"
#include "ops/data/storage_warnings.h"
#include "ops/ingress/route_errors.h"
#include "ops/masters/bundle_loading.h"
#include "ops/plan/targets.h"
#include "ops/state/operator_state.h"
#include "ops/state/task_run.h"
#include "serve/core/crowding.h"
#include "serve/core/expiries.h"
#include "serve/core/failover_problems.h"
#include "serve/core/replica_sets.h"
#include "serve/core/task_problems.h"
#include "serve/core/traffic_problems.h"

namespace cctl::serve {
namespace {

// "its run of 2027-01-08T02:30:00Z was lost with host3"
std::string unfinishedRunText(const protocol::JobRun& run) {
  if (run.is_unknown) return "may have lost a run: its last result is " + run.result;
  return fmt::format("its run of {} was {}", formatTime(run.started), run.result);
}

using ops::Wrong;

constexpr Millis kLongestPlannedOutage{60'000};

std::string withNote(std::string_view text, const std::string& note) {
  return fmt::format("{}{}{}", text, note.empty() ? "" : ": ", note);
}

std::string crashText(const protocol::InstanceStatus& status) {
  std::string text = fmt::format("has crashed {} times", status.crashes->count);
  if (!status.last_exit) return text;
  const protocol::ExitReport& exit = *status.last_exit;
  const std::string how = !exit.stopped_for.empty() ? exit.stopped_for
                          : exit.out_of_memory      ? "out of memory"
                          : exit.signal             ? fmt::format("signal {}", *exit.signal)
                          : exit.exit_status ? fmt::format("exit status {}", *exit.exit_status)
                                             : "";
  return withNote(fmt::format("{}; its last run ended after {}", text, humanDuration(exit.uptime)),
                  how);
}

// Empty if nothing is wrong with it. `is_changing`: a command may stop or start it at any time.
std::string stateTrouble(const InstanceRow& row, bool is_changing) {
  if (row.status == nullptr) return is_changing ? "" : "missing on its host";
  const protocol::InstanceStatus& status = *row.status;
  if (status.is_late) return status.note;
  if (row.condition == Condition::kStarting)
    return status.restarts > 0
               ? "starting again after " + counted(static_cast<size_t>(status.restarts), "failure")
               : "";
  if (row.condition == Condition::kReady || row.condition == Condition::kStopping ||
      (row.condition == Condition::kStopped && is_changing))
    return "";
  return withNote(conditionName(row.condition), status.note);
}

// The reconciler repairs most differences within seconds, so they have no words of their own.
std::string differenceText(const ops::Drift& one) {
  if (!one.problem.empty()) return one.problem;
  switch (one.kind) {
    case Wrong::kStaleLock:
      return "an interrupted operation has left its lock";
    case Wrong::kUnrecordedStop:
      return "was stopped without a quorum, and the registry has it as running";
    case Wrong::kUnrecordedStart:
      return "was started without a quorum, and the registry has it as stopped";
    case Wrong::kUnrecordedMove:
      return "its move was interrupted, and is not recorded";
    case Wrong::kNotStarted:
      return "is not started";
    case Wrong::kUnstaged:
      return "this host lacks the release or the secrets for a failover";
    case Wrong::kAddress:
      return fmt::format(
          "its endpoint is outdated: clients are sent to an old address, and not to {}",
          one.endpoint.value_or(Endpoint()).address);
    default:
      return "its endpoint is outdated";
  }
}

// Each restart of a crashing instance resets the age of its state, but not that of its trouble.
WallTime troubleSince(const InstanceRow& row) {
  const bool is_between_runs = row.condition == Condition::kBackoff ||
                               (row.condition == Condition::kStarting && row.status->restarts > 0);
  return is_between_runs && row.status->crashes ? row.status->crashes->since : row.status->since;
}

// A generation that fails beside the current one belongs to a rollout, which reports it.
bool isCurrentAndFailed(const InstanceRow& row) {
  return (row.condition == Condition::kFailed || row.condition == Condition::kBackoff) &&
         row.status->current;
}

class ServiceProblems {
 public:
  ServiceProblems(const ClusterSummary& summary, const ServiceName& name)
      : summary_(summary), name_(name), service_(summary.services.at(name)) {}

  ClusterProblems find() {
    for (const InstanceRow& row : service_.instances)
      if (row.condition != Condition::kUnknown && !service_.isTakenOut(row.index)) addInstance(row);
    if (service_.health == ServiceHealth::kDown && service_.ready == 0 && !desired().isRetired())
      addOutage();
    found_.append_range(replicaSetProblemsOf(summary_, name_));
    const auto& differences = summary_.snapshot->differences;
    if (const auto lasting = differences.find(name_); lasting != differences.end())
      for (const LastingDifference& one : *lasting->second) addDifference(one);
    // The registry may be unreadable or outdated, so a failure counts wherever a host reports one.
    for (const InstanceRow& row : service_.rows)
      if (isCurrentAndFailed(row) && problemAt(row.index, row.host) == nullptr) addInstance(row);
    for (const InstanceRow& row : service_.instances) addBackup(row);
    addBlocked();
    found_.append_range(taskProblemsOf(summary_, name_));
    found_.append_range(trafficProblemsOf(summary_, name_));
    if (found_.size() > 1) preferEndOfCanary();
    if (found_.empty()) found_.append_range(crowdingOf(summary_, name_));
    addUnserved();
    addFailedMoves();
    found_.append_range(failoverProblemsOf(summary_, name_));
    addLayerDatabase();
    for (const InstanceRow& row : service_.instances) addMemoryKill(row);
    found_.append_range(secretExpiryProblems(summary_, name_));
    if (isMasterService(*summary_.snapshot->inventory, name_)) addLockedOut();
    if (name_.str() == kConsulService) addRefusedRegistrations();
    if (hasLeftInventory() && !desired().isRetired())
      for (ClusterProblem& one : found_) adviseRemoval(one);
    for (ClusterProblem& one : found_)
      one.instance_has_failed = std::ranges::any_of(service_.rows, [&](const InstanceRow& row) {
        return row.index == one.index && row.host == one.host && isCurrentAndFailed(row);
      });
    return std::move(found_);
  }

 private:
  // A host can report a new service before the master has read its registers.
  const ops::Desired& desired() const {
    static const ops::Desired kUnknown;
    return service_.view != nullptr ? service_.view->desired : kUnknown;
  }

  // Null if none has been found so far.
  ClusterProblem* problemAt(std::optional<int> index, std::string_view host) {
    const auto found = std::ranges::find_if(
        found_, [&](const ClusterProblem& one) { return one.index == index && one.host == host; });
    return found == found_.end() ? nullptr : &*found;
  }

  bool hasLeftInventory() const {
    return name_.str() != kMasterService && !summary_.snapshot->inventory->hasService(name_);
  }

  // A canary that has a problem is not to be finished first. Errors that call for no change,
  // such as those of a peak, do not count.
  void preferEndOfCanary() {
    const auto counts = [](const ClusterProblem& one) {
      return one.isAboutServing() &&
             (one.kind != ProblemKind::kErrors ||
              std::ranges::count(one.next, Aim::kInspect, &NextStep::aim) < std::ssize(one.next));
    };
    if (found_.front().kind == ProblemKind::kCanary && std::ranges::any_of(found_, counts))
      std::ranges::reverse(found_.front().next);
  }

  // No other command acts on a service without a manifest.
  void adviseRemoval(ClusterProblem& problem) const {
    problem.text += "; its service is not in the inventory";
    problem.next = {stepOf(Remedy::kRemoveService, name_.str())};
  }

  ops::ServiceFacts facts() const { return factsOf(summary_, name_); }

  NextStep readLogs(std::optional<int> index) const {
    return stepOf(Remedy::kReadLogs, Target{name_, index}.text());
  }

  // Its host ends a run at the timeout, and may need a moment for that.
  bool isWithinTimeout(WallTime started) const {
    const Manifest* manifest = summary_.snapshot->manifestOf(name_);
    return manifest != nullptr && manifest->schedule && manifest->schedule->timeout &&
           summary_.now < started + *manifest->schedule->timeout + std::chrono::minutes(1);
  }

  // Their shims have restarted them in vain. Instances on unreachable hosts do not count.
  bool areAllCrashing() const {
    bool has_any = false;
    for (const InstanceRow& row : service_.instances) {
      if (service_.isTakenOut(row.index) || row.condition == Condition::kUnknown) continue;
      if (!row.keepsCrashing(summary_.now) && (row.status == nullptr || !row.status->crash_loop))
        return false;
      has_any = true;
    }
    return has_any;
  }

  ops::Remedies adviseOnOutage(std::optional<int> index) const {
    return areAllCrashing() ? ops::forCommonFailure(facts(), index)
                            : ops::forFailure(facts(), index);
  }

  // If its release serves on other hosts and not on this one, the host may be the cause. A
  // rollback does not help an instance that the last rollout has passed by.
  ops::Remedies adviseOnFailure(const InstanceRow& row) const {
    const ops::Desired& desired = facts().desired;
    const bool is_behind = desired.rolling_to.empty() && row.status->version != desired.version;
    const auto serves_elsewhere = [&](const InstanceRow& one) {
      return one.serves && one.host != row.host &&
             one.status->version == (is_behind ? desired.version : row.status->version);
    };
    const Manifest* manifest = facts().manifest;
    const Placed placed{{name_, row.index}, HostName(std::string(row.host))};
    if (std::ranges::none_of(service_.instances, serves_elsewhere))
      return adviseOnOutage(row.index);
    const bool can_move = manifest != nullptr && manifest->place.count && !manifest->stateful &&
                          !manifest->isGuest() && hasOtherHost(summary_, placed);
    ops::Remedies steps = ops::forFailureOnHost(facts(), row.index, placed.host, can_move);
    if (is_behind) std::erase_if(steps, [](const NextStep& one) { return one.aim == Aim::kUndo; });
    return steps;
  }

  // A lone instance keeps its clients, and a restart would end the request that it works on.
  bool mayBeBusy(const InstanceRow& row) const {
    constexpr Millis kLongestRequest = std::chrono::minutes(2);
    if (row.status == nullptr || !row.status->failing_check) return false;
    const protocol::FailingCheck& check = *row.status->failing_check;
    return check.is_only_late && service_.desired == 1 && desired().rolling_to.empty() &&
           summary_.now - check.since < kLongestRequest;
  }

  // While another instance serves, a short lapse is routine, as when a cache is reloaded.
  void addLapse(const InstanceRow& row) {
    const protocol::FailingCheck& check = *row.status->failing_check;
    if (mayBeBusy(row)) {
      found_.push_back({ProblemKind::kInstance,
                        false,
                        "is late for its readiness check, and may be busy with a long request",
                        std::string(row.host),
                        name_.str(),
                        row.index,
                        check.since,
                        {}});
      return found_.back().alert.reset();
    }
    const bool none_serves = service_.serving == 0;
    const bool is_shared = service_.desired > 1 && none_serves;
    found_.push_back({ProblemKind::kInstance, none_serves,
                      "fails its readiness check: " + check.answer, std::string(row.host),
                      name_.str(), row.index, check.since,
                      is_shared ? ops::forSharedLapse(facts(), row.index) : adviseOnFailure(row)});
    if (!none_serves && summary_.now - check.since < kLongestPlannedOutage)
      found_.back().alert.reset();
  }

  void addInstance(const InstanceRow& row) {
    const auto add = [&](ProblemKind kind, std::string text, std::optional<WallTime> since,
                         std::vector<NextStep> next) {
      found_.push_back({kind, row.condition == Condition::kFailed, std::move(text),
                        std::string(row.host), name_.str(), row.index, since, std::move(next)});
    };
    const protocol::InstanceStatus* status = row.status;
    const std::string trouble =
        stateTrouble(row, (ops::isOpen(desired()) && open_.kind != ops::OpenKind::kCanary) ||
                              open_.moves.contains(row.index) ||
                              (status == nullptr && ops::awaitsFirstStart(desired(), row.index)));
    if (status != nullptr && status->awaits_data) {
      add(ProblemKind::kData, status->note + "; it starts when its volume is back", status->since,
          ops::forAbsentData(facts(), row.index));
      found_.back().critical = true;
    } else if (!trouble.empty() && desired().isRetired()) {
      add(ProblemKind::kInstance, "its service is retired, and its removal was not finished",
          std::nullopt, {stepOf(Remedy::kFinishRetire, name_.str())});
    } else if (row.keepsCrashing(summary_.now)) {
      add(ProblemKind::kCrashing, crashText(*status), status->crashes->since,
          areAllCrashing() ? ops::forCommonFailure(facts(), row.index) : adviseOnFailure(row));
      found_.back().critical =
          service_.desired == 1 || status->crash_loop;  // also between its crashes
    } else if (!trouble.empty() && status == nullptr) {
      add(ProblemKind::kInstance, trouble, std::nullopt,
          ops::forMissingInstance(facts(), row.index));
    } else if (!trouble.empty()) {
      add(ProblemKind::kInstance, trouble, troubleSince(row),
          status->waits ? std::vector{stepOf(Remedy::kConfirmInstance)} : adviseOnFailure(row));
    } else if (status != nullptr && status->failsRepeatedCheck()) {
      return addLapse(row);
    } else if (status != nullptr && !status->missing_disk.empty()) {
      add(ProblemKind::kData,
          fmt::format("was started without a disk: {}; mount it and restart the instance",
                      status->missing_disk),
          status->since, ops::forAbsentDisk(facts(), row.index));
    } else if (status != nullptr && !status->network_problem.empty()) {
      add(ProblemKind::kInstance, status->network_problem, std::nullopt,
          ops::forBrokenNetwork({name_, row.index}));
    } else if (status != nullptr && status->job) {
      const protocol::JobStatus& job = *status->job;
      if (job.last_run && (job.last_run->was_stopped || job.last_run->is_unknown))
        add(ProblemKind::kMissedRun, unfinishedRunText(*job.last_run), job.last_run->started,
            ops::forStoppedRun({name_, row.index}));
      else if (job.last_run && !job.last_run->succeeded &&
               ops::currentTaskRun(desired(), status) == nullptr)
        add(ProblemKind::kInstance, "the last run failed: " + job.last_run->result,
            job.last_run->started, {readLogs(row.index)});
      // A master hears nothing of a run that hangs, so the `next_run` that it knows passes.
      else if (job.running_since && !isWithinTimeout(*job.running_since) &&
               (job.missed_run > job.running_since ||
                (job.next_run && *job.next_run + std::chrono::minutes(1) < summary_.now)))
        add(ProblemKind::kMissedRun,
            fmt::format("its run of {} blocks the later ones; a restart ends it, and "
                        "`schedule.timeout` prevents that",
                        formatTime(*job.running_since)),
            job.running_since, {readLogs(row.index)});
      else if (job.missed_run)
        add(ProblemKind::kMissedRun, "has missed its run of " + formatTime(*job.missed_run),
            job.missed_run, {stepOf(Remedy::kSeeEvents, name_.str())});
      return;
    } else {
      return;
    }
    if (status != nullptr && status->crashes) found_.back().count = status->crashes->count;
  }

  // The instances run the same program, so one problem stands for all.
  void addLayerDatabase() {
    for (const InstanceRow& row : service_.instances) {
      if (row.status == nullptr) continue;
      protocol::LayerDatabases all = row.status->layer_databases;
      std::erase_if(all, [](const auto& one) { return isDispensablePath(one.path); });
      if (all.empty()) continue;
      return found_.push_back(
          {.kind = ProblemKind::kData,
           .text = ops::layerDatabasesText(all),
           .service = name_.str(),
           .next = ops::forLayerDatabase(facts(), ops::linesToKeep(all, facts().manifest))});
    }
  }

  // Reports an out-of-memory kill of the last hour, unless the instance has another problem.
  void addMemoryKill(const InstanceRow& row) {
    constexpr std::chrono::hours kLasts{1};
    if (row.condition != Condition::kReady || !row.status->killed_for_memory ||
        summary_.now > *row.status->killed_for_memory + kLasts ||
        problemAt(row.index, row.host) != nullptr)
      return;
    found_.push_back({.kind = ProblemKind::kOutOfMemory,
                      .text = "ran out of memory, and the kernel has killed one of its processes",
                      .host = std::string(row.host),
                      .service = name_.str(),
                      .index = row.index,
                      .since = row.status->killed_for_memory,
                      .next = {readLogs(row.index)}});
  }

  void addFailedProof(const InstanceRow& row, const protocol::BackupProof& proof) {
    const std::string instance = InstanceId{name_, row.index}.text();
    found_.push_back(
        {ProblemKind::kBackup, false,
         (proof.damaged ? "its repository is damaged: " : "its backup could not be verified: ") +
             proof.failure,
         std::string(row.host), name_.str(), row.index, proof.failing_since,
         std::vector{
             stepOf(proof.damaged ? Remedy::kRepairRepository : Remedy::kVerifyBackup, instance)}});
  }

  // It has its own kind, so that a failure after it still raises an alert.
  void addBackupGap(const InstanceRow& row, const protocol::BackupStatus& backup) {
    const std::string& gap = backup.gap.empty() ? backup.verify.gap : backup.gap;
    if (gap.empty()) return;
    NextStep next = stepOf(backup.gap.empty() ? Remedy::kVerifyBackup : Remedy::kBackUp,
                           InstanceId{name_, row.index}.text());
    next.do_first = "apply that change";
    found_.push_back({ProblemKind::kBackupGap,
                      false,
                      "its backup is incomplete: " + gap,
                      std::string(row.host),
                      name_.str(),
                      row.index,
                      std::nullopt,
                      {next}});
  }

  // False unless the leader has withheld its turn for long.
  bool addBlockedBackup(const InstanceRow& row, const protocol::BackupStatus& backup) {
    constexpr std::chrono::minutes kUsualWait{6};
    if (!backup.waits_since || row.status->backup_turn != protocol::RestartTurn::kAwaited ||
        summary_.now < std::min(*backup.waits_since + kUsualWait, backup.overdue_at))
      return false;
    found_.push_back(
        {ProblemKind::kBackup, false,
         fmt::format(
             "its backup waits for its turn to stop it, which needs {} serving, and no "
             "other stop or command under way",
             counted(static_cast<size_t>(std::max(backup.min_serving, 1)), "other instance")),
         std::string(row.host), name_.str(), row.index, *backup.waits_since,
         std::vector{stepOf(Remedy::kBackUp, InstanceId{name_, row.index}.text())}});
    return true;
  }

  // An instance that does not run has its own problem, or was stopped on purpose.
  void addBackup(const InstanceRow& row) {
    if (row.condition != Condition::kReady || service_.backupOf(row) == nullptr ||
        desired().awaits_restore)
      return;
    const protocol::BackupStatus& backup = *service_.backupOf(row);
    addBackupGap(row, backup);
    const bool has_failed = !backup.failure.empty();
    for (const protocol::BackupProof* proof : {&backup.check, &backup.verify})
      if (!proof->failure.empty() && (proof->damaged || !has_failed))
        return addFailedProof(row, *proof);
    if (!has_failed && addBlockedBackup(row, backup)) return;
    if (!has_failed && summary_.now < backup.overdue_at) return;
    const std::string last = backup.last ? "the last success was at " + formatTime(backup.last->at)
                                         : "none has succeeded";
    found_.push_back({ProblemKind::kBackup, false,
                      has_failed ? fmt::format("its backup failed ({}): {}", last, backup.failure)
                                 : "its backup is overdue; " + last,
                      std::string(row.host), name_.str(), row.index,
                      has_failed ? backup.failing_since : backup.overdue_at,
                      std::vector{stepOf(Remedy::kBackUp, InstanceId{name_, row.index}.text())}});
  }

  // A command stops and starts it, and nothing has failed so far.
  bool isOutagePlanned() const {
    if (!found_.empty()) return false;
    if (ops::isOpen(desired()) && !isInterrupted(*summary_.snapshot, name_)) return true;
    return std::ranges::any_of(service_.instances, [](const InstanceRow& row) {
      return row.status != nullptr && row.condition != Condition::kUnknown &&
             row.status->is_requested;
    });
  }

  // If it has one cause, the problem of that host or instance stands for it.
  void addOutage() {
    const bool has_own_cause = std::ranges::any_of(service_.instances, [&](const auto& row) {
      return row.condition != Condition::kUnknown && !service_.isTakenOut(row.index);
    });
    const bool awaits_hosts = std::ranges::any_of(service_.instances, [&](const auto& row) {
      return summary_.snapshot->stateOf(row.host) == HostState::kConnecting;
    });
    const bool has_lost_host = std::ranges::any_of(
        service_.instances, [&](const auto& row) { return !summary_.snapshot->stateOf(row.host); });
    if (awaits_hosts || (!has_own_cause && !has_lost_host)) return;
    if (service_.desired == 1 && found_.size() == 1) {
      found_.front().critical = true;
      return;
    }
    const bool is_planned = isOutagePlanned();
    std::optional<WallTime> since;
    for (const InstanceRow& row : service_.instances)
      if (row.status != nullptr) since = std::max(since.value_or(WallTime{}), troubleSince(row));
    found_.insert(
        found_.begin(),
        {ProblemKind::kServiceDown, true,
         fmt::format("0 of {} ready", counted(static_cast<size_t>(service_.desired), "instance")),
         "", name_.str(), std::nullopt, since, adviseOnOutage(std::nullopt)});
    if (is_planned && summary_.now - since.value_or(summary_.now) < kLongestPlannedOutage)
      found_.front().alert.reset();
  }

  // For a service whose instances run, but get no clients: they are drained, or not published.
  void addUnserved() {
    const auto is_undecided = [&](const InstanceRow& row) {
      const std::optional<HostState> host = summary_.snapshot->stateOf(row.host);
      return row.condition == Condition::kUnknown && host != HostState::kDown &&
             !service_.isTakenOut(row.index);
    };
    const auto says_so = [](const ClusterProblem& one) {
      return one.critical && (one.isAboutServing() || one.kind == ProblemKind::kData);
    };
    // addOutage() has the case that none is ready.
    if (!service_.shouldServe() || service_.serving > 0 ||
        (service_.desired > 0 && service_.ready == 0) ||
        std::ranges::any_of(service_.instances, is_undecided) ||
        std::ranges::any_of(service_.instances, [&](const auto& row) { return mayBeBusy(row); }) ||
        std::ranges::any_of(found_, says_so))
      return;
    ClusterProblem problem{.kind = ProblemKind::kServiceDown,
                           .critical = true,
                           .text = "no instance serves: those that are ready are not published",
                           .service = name_.str(),
                           .next = {stepOf(Remedy::kSync)}};
    std::vector<InstanceId> drained;
    for (const InstanceRow& row : service_.instances)
      if (service_.standingOf(row).isDrained()) drained.push_back({name_, row.index});
    if (service_.desired == 0 && !drained.empty()) {
      problem.text = fmt::format("no instance serves: {} {} drained", fmt::join(drained, ", "),
                                 drained.size() == 1 ? "is" : "are");
      problem.next = {stepOf(Remedy::kUndrain, drained.front().text())};
    } else if (ops::isOpen(desired()) && open_.kind != ops::OpenKind::kCanary &&
               !isInterrupted(*summary_.snapshot, name_)) {
      return;  // the command that has started them publishes them next
    } else if (!found_.empty()) {
      problem.next = found_.front().next;
    }
    found_.insert(found_.begin(), std::move(problem));
  }

  // Of the instances that keep failing on a host that is up.
  void addFailedMoves() {
    for (ClusterProblem& one : found_)
      if (const ops::FailoverObstacle* failure = ops::findFailedFailover(
              *summary_.snapshot->obstacles, name_.str(), one.host, one.index);
          failure != nullptr && one.index && one.isAboutServing())
        one.text += "; its failover has failed: " + failure->why;
  }

  // An endpoint stays published until a master or a command notices that it is gone.
  bool hasOwnProblem(const protocol::BlockedEndpoint& endpoint) const {
    const std::optional<HostState> host = summary_.snapshot->stateOf(endpoint.host);
    if (host != HostState::kUp && host != HostState::kConnecting) return true;
    if (summary_.snapshot->ingress->peaks.contains(endpoint.service)) return true;
    const auto target = summary_.services.find(ServiceName(endpoint.service));
    return target != summary_.services.end() &&
           std::ranges::any_of(target->second.instances, [&](const InstanceRow& row) {
             return row.index == endpoint.index && row.status != nullptr &&
                    (row.condition != Condition::kReady ||
                     (row.status->backup && row.status->backup->running));
           });
  }

  // One problem for each host from which the service connects.
  void addBlocked() {
    std::set<std::string_view> hosts;
    for (const InstanceRow& row : service_.instances) {
      if (row.status == nullptr || row.condition == Condition::kUnknown) continue;
      std::vector<protocol::BlockedEndpoint> blocked = row.status->blocked;
      std::erase_if(blocked, [&](const auto& one) { return hasOwnProblem(one); });
      if (blocked.empty() || !hosts.insert(row.host).second) continue;
      std::string text;
      for (const protocol::BlockedEndpoint& one : blocked) text += one.text + "; ";
      found_.push_back({ProblemKind::kBlocked, false,
                        text + "check the firewall, and the address that the program listens on",
                        std::string(row.host), name_.str(), std::nullopt, blocked.front().since,
                        std::vector{stepOf(Remedy::kListPorts, blocked.front().host)}});
    }
  }

  // The status text of an agent is its last refusal, until that name is accepted.
  void addRefusedRegistrations() {
    for (const InstanceRow& row : service_.instances)
      if (row.condition == Condition::kReady && !row.status->status_text.empty())
        found_.push_back({.kind = ProblemKind::kRegistration,
                          .text = "has refused a registration: " + row.status->status_text,
                          .host = std::string(row.host),
                          .service = name_.str(),
                          .index = row.index,
                          .next = {readLogs(row.index), forgetRefusal(row.index)}});
  }

  NextStep forgetRefusal(int index) const {
    NextStep step =
        ops::commandStep("Clear the refusal", "restart " + InstanceId{name_, index}.text());
    step.do_first = "correct the name in the program's settings, or in the manifest";
    return step;
  }

  // One problem for all installed masters.
  void addLockedOut() {
    std::map<std::string, std::vector<std::string>> masters;  // by the hosts that refuse them
    for (const InstanceRow& row : service_.instances)
      if (row.condition == Condition::kReady)
        if (const size_t at = row.status->status_text.find(ops::kLockedOutStatus);
            at != std::string::npos)
          masters[row.status->status_text.substr(at + ops::kLockedOutStatus.size())].emplace_back(
              row.host);
    std::string text;
    for (const auto& [refusing, hosts] : masters)
      text += fmt::format("{}cannot log in from {} to {}", text.empty() ? "" : ", and ",
                          foldNodeSet(hosts), refusing);
    if (!text.empty())
      found_.push_back({ProblemKind::kLockedOut, false, text, "", name_.str(), std::nullopt,
                        std::nullopt, std::vector{stepOf(Remedy::kAuthorizeMasters)}});
  }

  ops::Remedies remediesOf(const ops::Drift& one) const {
    const NextStep general =
        one.is_repairable ? stepOf(Remedy::kSync) : stepOf(Remedy::kSeeDifferences, name_.str());
    ops::Remedies steps = one.remedies;
    if (std::ranges::count(steps, general.command, &NextStep::command) == 0)
      steps.insert(steps.begin(), general);
    return steps;
  }

  // One problem for each instance and host.
  void addDifference(const LastingDifference& lasting) {
    const ops::Drift& one = lasting.difference;
    const auto index = one.id.index < 0 ? std::nullopt : std::optional(one.id.index);
    if (one.kind == Wrong::kStaleRoutes)
      return found_.push_back({ProblemKind::kRoute, false, one.problem, one.host.str(), name_.str(),
                               index, lasting.since, std::vector{stepOf(Remedy::kUpdateIngress)}});
    if (one.kind == Wrong::kInterrupted && ops::isOpen(desired())) {
      std::erase_if(found_, [](const auto& other) {
        return other.kind == ProblemKind::kDifference && !other.index;
      });
      found_.insert(found_.begin(),
                    {ProblemKind::kRollout, false, ops::openChangeText(desired()), "", name_.str(),
                     std::nullopt, lasting.since, ops::forOpenChange(facts())});
      if (!ops::restsAtCanary(desired())) return;
      found_.front().kind = ProblemKind::kCanary;
      found_.front().alert.reset();
      if (std::string shares = ops::canaryShares(*summary_.snapshot->ingress, name_, desired(),
                                                 service_.view->endpoints.endpoints);
          !shares.empty())
        found_.front().notes.push_back(std::move(shares));
      return;
    }
    if (ClusterProblem* same = problemAt(index, one.host.str())) {
      if (!same->since) same->since = lasting.since;
      const bool lacks_clients = same->kind == ProblemKind::kCrashing && one.is_repairable &&
                                 one.endpoint && one.endpoint->state == EndpointState::kReady;
      if (lacks_clients) same->text += "; it is ready now, but gets no clients";
      if (const NextStep sync = stepOf(Remedy::kSync);
          (lacks_clients || one.is_retry) && std::ranges::count(same->next, sync) == 0)
        same->next.insert(same->next.begin(), sync);
      return;
    }
    if (summary_.snapshot->stateOf(one.host.str()).value_or(HostState::kUp) != HostState::kUp)
      return;
    found_.push_back({ProblemKind::kDifference, false, differenceText(one), one.host.str(),
                      name_.str(), index, lasting.since, remediesOf(one)});
  }

  const ClusterSummary& summary_;
  const ServiceName& name_;
  const ServiceSummary& service_;
  const ops::OpenChange open_ = ops::openChangeOf(desired());
  ClusterProblems found_;
};

}  // namespace

ClusterProblems problemsOfService(const ClusterSummary& summary, const ServiceName& name) {
  return ServiceProblems(summary, name).find();
}

}  // namespace cctl::serve
