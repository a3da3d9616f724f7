#include "ops/plan/failure_policy.h"

#include <algorithm>
#include <cstdint>

#include "base/text.h"
#include "model/core/node_set.h"

namespace cctl::ops {
namespace {

using Budget = FailurePolicy::Budget;
using WhenSpent = FailurePolicy::WhenSpent;
using UnfitHost = FailurePolicy::UnfitHost;

constexpr const char* kRepairOrSkip =
    "\nrepair that host, or add --skip-unreachable to go on without it";

bool skipsHostWith(UnfitHost rule, const Error& why) {
  if (why.code == Code::kCancelled || why.code == Code::kUnreachable) return false;
  const bool is_refusal = why.code == Code::kRefused || why.code == Code::kBadInput;
  return rule == UnfitHost::kSkip || (rule == UnfitHost::kSkipUnlessRefused && !is_refusal);
}

bool blamesProgram(size_t failed_hosts, size_t good_hosts) {
  return failed_hosts >= 2 && failed_hosts > good_hosts;
}

bool skipsAll(UnfitHost rule, const UnfitHosts& unfit) {
  if (unfit.checks &&
      (rule != UnfitHost::kSkip || blamesProgram(unfit.checks->failed, unfit.checks->passed)))
    return false;
  return unfit.has_other_host && std::ranges::all_of(unfit.errors, [&](const auto& one) {
           return skipsHostWith(rule, one.second);
         });
}

std::set<HostName> hostsStartedOn(const Progress& progress) {
  std::set<HostName> hosts;
  const std::set<InstanceId> failed = progress.failed();
  for (const auto& [id, running] : progress.results.started)
    if (!failed.contains(id)) hosts.insert(running.host);
  return hosts;
}

std::set<HostName> hostsThatServe(const Progress& progress) {
  std::set<HostName> hosts = hostsStartedOn(progress);
  hosts.insert(progress.proven_hosts.begin(), progress.proven_hosts.end());
  return hosts;
}

std::string firstUnreachable(const Results& results) {
  for (const InstanceFailure& one : results.failures)
    if (one.unreachable) return one.text();
  return "";
}

std::optional<Error> whyRecoveryIsUndone(const Progress& progress) {
  const std::vector<InstanceFailure>& failures = progress.results.failures;
  std::set<HostName> blamed;
  for (const InstanceFailure& one : failures)
    if (!one.unreachable && !progress.before.down.contains(one.id)) blamed.insert(one.host);
  const std::string first =
      std::ranges::min_element(failures, {}, &InstanceFailure::unreachable)->text();
  if (blamesProgram(blamed.size(), hostsThatServe(progress).size()))
    return Error{Code::kFailed,
                 fmt::format("{}; the program has failed on {}", first, foldNames(blamed))};
  if (!progress.may_fail_wholly && !servesAnywhere(progress) &&
      std::ranges::includes(progress.failed(), progress.renewed))
    return Error{Code::kFailed, first};
  return std::nullopt;
}

bool isInterrupt(const Progress& progress) { return progress.error->code == Code::kCancelled; }

// See "Earlier batches stay" in failure_policy.h.
bool earlierWavesMustStay(const Progress& progress, const FailurePolicy& policy) {
  return progress.results.views_unreachable && !policy.is_all_or_nothing && progress.wave_start > 0;
}

std::string undoErrorsText(const Results& results) {
  std::set<std::string> texts;
  for (const Error& error : results.undo_errors) texts.insert(error.message);
  return fmt::format("{}", fmt::join(texts, "; "));
}

Error errorAfterUndo(const Progress& progress, const FailurePolicy& policy) {
  const Error& cause = *progress.error;
  if (!progress.is_undoable) return cause;
  if (progress.lock_lost)
    return {Code::kPartial, cause.code == Code::kLocked
                                ? progress.lock_lost->message
                                : cause.message + "; " + progress.lock_lost->message};
  if (std::string why = undoErrorsText(progress.results); !why.empty()) {
    if (const size_t at = why.find(cause.message); at != std::string::npos)
      why.replace(at, cause.message.size(), "for the same reason");
    return {Code::kPartial, fmt::format("{}\nthe rollback failed: {}", cause.message, why)};
  }
  if (const std::set<InstanceId>& kept = progress.results.repaired; !kept.empty())
    return {isInterrupt(progress) ? Code::kCancelled : Code::kPartial,
            fmt::format("{}\n{} did not serve before, and {} the change", cause.message,
                        foldNames(kept), kept.size() == 1 ? "keeps" : "keep")};
  if (earlierWavesMustStay(progress, policy) && !isInterrupt(progress))
    return {Code::kPartial,
            cause.message +
                "\nthe earlier batches stay, because those proxies may send clients to them"};
  if (progress.results.is_marked && undoesEverything(progress, policy))
    return {Code::kPartial, cause.message + "\nthe request may be recorded; run it again"};
  return undoesEverything(progress, policy) ? Error{Code::kRolledBack, cause.message} : cause;
}

}  // namespace

FailurePolicy policyOf(PlanKind kind, const Waivers& waivers, const Upgrade& upgrade,
                       bool is_recovery) {
  const bool skips = waivers.skip_unreachable;
  FailurePolicy policy{.kind = kind,
                       .budget = Budget::kNone,
                       .when_spent = waivers.no_rollback ? WhenSpent::kStop : WhenSpent::kUndo,
                       .unfit_host = UnfitHost::kRefuse,
                       .is_supervised = true,
                       .is_all_or_nothing = true,
                       .most_failures = 0,
                       .most_unreachable = 0,
                       .tolerates_stale_views = skips};
  const auto use_budget_of_manifest = [&] {
    policy.budget = Budget::kOfManifest;
    policy.is_all_or_nothing = false;
    policy.most_failures = static_cast<size_t>(upgrade.max_failures);
    policy.most_unreachable = skips ? SIZE_MAX : static_cast<size_t>(upgrade.max_unreachable);
  };
  switch (kind) {
    case PlanKind::kDeploy:
    case PlanKind::kRollback:
      use_budget_of_manifest();
      if (skips) policy.unfit_host = UnfitHost::kSkipUnlessRefused;
      break;
    case PlanKind::kMove:
    case PlanKind::kAddition:
      break;
    case PlanKind::kRestart:
      use_budget_of_manifest();
      policy.when_spent = WhenSpent::kStop;
      break;
    case PlanKind::kShrink:
      policy.most_unreachable = SIZE_MAX;
      break;
    case PlanKind::kRemoval:
      use_budget_of_manifest();
      policy.most_unreachable = 0;
      break;
    case PlanKind::kRenewal:
      policy.is_supervised = false;
      policy.tolerates_stale_views = true;
      break;
    case PlanKind::kCleanup:
      policy.is_supervised = false;
      policy.when_spent = WhenSpent::kStop;
      break;
    case PlanKind::kBestEffort:
      policy.is_supervised = false;
      policy.when_spent = WhenSpent::kStop;
      policy.most_unreachable = SIZE_MAX;
      policy.tolerates_stale_views = true;
      break;
  }
  if (is_recovery) {
    policy.budget = Budget::kUntilProgramIsBlamed;
    policy.unfit_host = UnfitHost::kSkip;
  }
  return policy;
}

size_t mostLostHosts(const FailurePolicy& policy, size_t skipped) {
  return policy.isRecovery() ? SIZE_MAX : std::max(policy.most_unreachable, skipped);
}

Result<HostErrors> hostsToSkip(const FailurePolicy& policy, const UnfitHosts& unfit) {
  if (skipsAll(policy.unfit_host, unfit)) return unfit.errors;
  Error refusal = unfit.refusal;
  if (skipsAll(policyOf(policy.kind, {.skip_unreachable = true}).unfit_host, unfit))
    refusal.message += refusal.cause == Cause::kNeedsRoom || refusal.code == Code::kBadInput
                           ? "; or add --skip-unreachable to go on without that host"
                           : kRepairOrSkip;
  return fail(std::move(refusal));
}

Error withWayPastLostHost(const FailurePolicy& policy, Error error) {
  if (policy.most_unreachable != SIZE_MAX &&
      policyOf(policy.kind, {.skip_unreachable = true}).most_unreachable == SIZE_MAX)
    error.message += kRepairOrSkip;
  return error;
}

std::optional<Error> whyPlanEnds(const FailurePolicy& policy, size_t skipped_hosts,
                                 const Progress& progress) {
  if (policy.isRecovery()) return whyRecoveryIsUndone(progress);
  std::vector<InstanceFailure> unhealthy = progress.results.failures;
  std::erase_if(unhealthy, [&](const InstanceFailure& one) {
    return one.unreachable || progress.excused.contains(one.id);
  });
  if (unhealthy.size() > policy.most_failures) {
    std::string text = unhealthy.front().text();
    if (policy.most_failures > 0)
      text += fmt::format("; {} failed, and upgrade.max_failures is {}",
                          counted(unhealthy.size(), "instance"), policy.most_failures);
    return Error{Code::kFailed, text};
  }
  const std::set<HostName> lost = progress.lostHosts();
  const size_t unreachable = lost.size() + skipped_hosts;
  if (lost.empty() || unreachable <= policy.most_unreachable) return std::nullopt;
  std::string text = firstUnreachable(progress.results);
  if (text.empty()) text = fmt::format("{} cannot be reached", *lost.begin());
  if (policy.most_unreachable > 0)
    text += fmt::format("; {} unreachable, and upgrade.max_unreachable is {}",
                        counted(unreachable, "host"), policy.most_unreachable);
  return withWayPastLostHost(policy, {Code::kFailed, text});
}

std::optional<Error> whyRecoveryStops(const FailurePolicy& policy, const Progress& progress) {
  if (!policy.isRecovery()) return std::nullopt;
  const Results& results = progress.results;
  std::set<InstanceId> costly;
  std::set<HostName> hosts;
  std::set<InstanceId> untouched = progress.renewed;
  for (const auto& [id, running] : results.started) untouched.erase(id);
  for (const InstanceFailure& one : results.failures) {
    untouched.erase(one.id);
    if (one.unreachable || !progress.before.serving.contains(one.id) ||
        !(results.down.contains(one.id) || results.pinned.contains(one.id)))
      continue;
    costly.insert(one.id);
    hosts.insert(one.host);
  }
  if (untouched.empty() || costly.size() <= (servesAnywhere(progress) ? 1U : 0U))
    return std::nullopt;
  return Error{Code::kFailed,
               fmt::format("stopped before {}, because {} served before and cannot start now; if "
                           "the fault lies with {}, run the same command again",
                           foldNames(untouched), foldNames(costly), foldNames(hosts))};
}

std::optional<Error> whyProcessIsBlamed(const FailurePolicy& policy,
                                        std::span<const Progress> parts, size_t index) {
  const std::vector<InstanceFailure>& failures = parts[index].results.failures;
  if (!policy.isRecovery() || failures.empty() || failures.front().unreachable ||
      servesAnywhere(parts[index]))
    return std::nullopt;
  const HostName& host = failures.front().host;
  bool is_host_good = false;
  for (const Progress& other : parts) {
    if (&other == &parts[index]) continue;
    if (std::ranges::count(other.results.failures, host, &InstanceFailure::host) > 0)
      return std::nullopt;
    is_host_good |= hostsStartedOn(other).contains(host);
  }
  if (!is_host_good && policy.kind == PlanKind::kRollback) return std::nullopt;
  return Error{Code::kFailed, failures.front().text()};
}

bool servesAnywhere(const Progress& progress) { return !hostsThatServe(progress).empty(); }

bool undoesEverything(const Progress& progress, const FailurePolicy& policy) {
  return !isInterrupt(progress) && policy.undoes() && !earlierWavesMustStay(progress, policy);
}

size_t undoFrom(const Progress& progress, const FailurePolicy& policy) {
  return undoesEverything(progress, policy) || policy.is_all_or_nothing ? 0 : progress.wave_start;
}

PlanOutcome outcomeOf(const Progress& progress, const FailurePolicy& policy) {
  const Results& results = progress.results;
  PlanOutcome outcome{progress.spent, results.failures, progress.lostHosts(), results};
  outcome.failures.append_range(results.late_failures);
  if (!progress.error) {
    outcome.went_through = !progress.spent;
    if (results.undo_errors.empty() || (policy.isRecovery() && outcome.went_through))
      return outcome;
    const std::string why_stopped = policy.isRecovery() ? "\n" + progress.spent->message : "";
    outcome.error = Error{Code::kPartial, undoErrorsText(results) + why_stopped};
    return outcome;
  }
  outcome.error = errorAfterUndo(progress, policy);
  outcome.ended_as_before = progress.is_undoable && outcome.error->code == Code::kCancelled &&
                            undoFrom(progress, policy) == 0 && results.repaired.empty();
  if (results.handed_over.empty()) return outcome;
  std::vector<std::string> moves;
  for (const Move& move : results.handed_over)
    moves.push_back(fmt::format("{} to {}", move.id, move.to));
  outcome.error =
      Error{Code::kPartial,
            fmt::format("{}\nthe move of {} is not undone; run the same command again to finish",
                        outcome.error->message, fmt::join(moves, ", "))};
  return outcome;
}

}  // namespace cctl::ops
