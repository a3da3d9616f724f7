#include "cli/commands/data_backup.h"

#include <nlohmann/json.hpp>

#include <CLI/CLI.hpp>

#include "cli/exit_codes.h"
#include "cli/format/plan_text.h"
#include "cli/format/report.h"
#include "cli/processes.h"
#include "model/core/primary.h"
#include "model/render/repository.h"
#include "ops/backup/backups.h"
#include "ops/commands/backup.h"

namespace cctl::cli {
namespace {

std::string ageOfBackup(WallTime time) {
  return humanDuration(std::max(Millis(0), SystemClock().wall() - time));
}

Json backupSuccessJson(const std::optional<protocol::BackupSuccess>& made) {
  if (!made) return {};
  return {{"snapshot", made->snapshot},
          {"at", formatTime(made->at)},
          {"took", made->took.count()},
          {"bytes", made->bytes}};
}

const char* snapshotKind(const BackupSnapshot& one) {
  return one.is_before_restore ? "before-restore" : one.is_dump ? "dump" : "files";
}

bool isKnownEmpty(const BackupSnapshot& one, const protocol::BackupStatus& status) {
  if (status.last && status.last->snapshot == one.shortId()) return status.isLastEmpty();
  return one.is_empty || one.shortId() == status.verify.empty_snapshot;
}

Json backupSnapshotJson(const BackupSnapshot& one, const protocol::BackupStatus& status = {}) {
  return {{"id", one.shortId()},
          {"at", formatTime(one.time)},
          {"version", one.version},
          {"epoch", one.epoch},
          {"origin", one.origin.empty() ? Json() : Json(one.origin)},
          {"empty", isKnownEmpty(one, status)},
          {"kind", snapshotKind(one)}};
}

Json backupProofJson(const protocol::BackupProof& proof) {
  return {{"at", proof.at ? Json(formatTime(*proof.at)) : Json()},
          {"snapshot", proof.snapshot.empty() ? Json() : Json(proof.snapshot)},
          {"empty", !proof.empty_snapshot.empty()},
          {"failure", proof.failure.empty() ? Json() : Json(proof.failure)}};
}

std::string backupProofText(const protocol::BackupProof& proof) {
  if (!proof.failure.empty()) return "failed";
  if (!proof.empty_snapshot.empty()) return "empty";
  return proof.at ? ageOfBackup(*proof.at) + " ago" : "-";
}

const std::string& firstBackupFailure(const protocol::BackupStatus& status) {
  if (!status.failure.empty()) return status.failure;
  return status.check.failure.empty() ? status.verify.failure : status.check.failure;
}

std::string backedUpText(const ops::BackedUp& one) {
  const InstanceId& id = one.where.instance;
  if (!one.reply) return fmt::format("{} was NOT backed up: {}\n", id, one.reply.error().message);
  if (const auto& made = one.reply->made)
    return fmt::format("{}: saved {} as snapshot {} in {}\n", id, humanSize(made->bytes),
                       made->snapshot, humanDuration(made->took));
  return fmt::format("{}: would be backed up on {}{}\n", id, one.where.host,
                     one.stops ? ", and briefly stopped" : "");
}

// Of an application, it takes the processes that have `backup`.
Result<std::vector<Target>> targetsWithBackup(Context& context, const std::string& name) {
  CCTL_TRY(const Target target, targetNamed(context, name));
  CCTL_TRY(ops::Operation * operation, context.operation());
  std::vector<Target> targets;
  for (const ServiceName& process : target.processes)
    if (operation->inventory().services.at(process).backup) targets.push_back({process, {}});
  if (target.processes.empty()) targets = {target};
  if (targets.empty()) return fail(Code::kUsage, "no process of {} has `backup`", name);
  return targets;
}

Result<std::vector<ops::BackedUp>> backUpProcesses(Context& context, const std::string& name,
                                                   bool force) {
  CCTL_TRY(const std::vector<Target> targets, targetsWithBackup(context, name));
  CCTL_TRY(ops::Operation * operation, context.operation());
  std::vector<ops::BackedUp> all;
  for (const Target& one : targets) {
    CCTL_TRY(const auto more, ops::backUp(*operation, {one, force, context.globals().dry_run}));
    all.append_range(more);
  }
  return all;
}

Result<int> runDataBackup(Context& context, const std::string& name, bool force) {
  CCTL_TRY(const auto all, backUpProcesses(context, name, force));
  Json backups = Json::array();
  std::string text;
  int exit_code = kExitOk;
  for (const ops::BackedUp& one : all) {
    backups.push_back({{"instance", one.where.instance.text()},
                       {"host", one.where.host.str()},
                       {"saved", one.reply ? backupSuccessJson(one.reply->made) : Json()},
                       {"error", one.reply ? Json() : Json(one.reply.error().message)}});
    text += backedUpText(one);
    if (!one.reply) exit_code = exitCodeOf(one.reply.error().code);
    if (!one.reply || !one.reply->stays_down) continue;
    const std::string problem = ops::downAfterBackup(one.where.instance);
    backups.back()["error"] = problem;
    text += fmt::format("{} {}\n", one.where.instance, problem);
    exit_code = kExitFailed;
  }
  context.printEither({{"format", 1},
                       {"backups", backups},
                       {"dry_run", context.globals().dry_run},
                       {"exit", exit_code}},
                      text);
  return exit_code;
}

std::string verifiedDataText(const ops::VerifiedData& one, bool dry_run) {
  const InstanceId& id = one.where.instance;
  if (!one.reply) return fmt::format("{} was NOT verified: {}\n", id, one.reply.error().message);
  if (dry_run) return fmt::format("{}: would be verified on {}\n", id, one.where.host);
  if (one.reply->snapshot.empty())
    return fmt::format("{}: its repository is intact; no dump was loaded\n", id);
  if (one.reply->is_empty)
    return fmt::format("{}: snapshot {} is empty, and so proves nothing\n", id,
                       one.reply->snapshot);
  return fmt::format("{}: snapshot {} can be restored\n", id, one.reply->snapshot);
}

Result<int> runDataVerify(Context& context, const std::string& name, bool repair) {
  const bool dry_run = context.globals().dry_run;
  CCTL_TRY(const std::vector<Target> targets, targetsWithBackup(context, name));
  CCTL_TRY(ops::Operation * operation, context.operation());
  if (repair && !dry_run)
    CCTL_CHECK(context.confirm(
        fmt::format("Back {} up, and remove its snapshots that have lost data?", name)));
  Json proofs = Json::array();
  std::string text;
  int exit_code = kExitOk;
  for (const Target& target : targets) {
    CCTL_TRY(const auto all, ops::verifyData(*operation, {target, repair, dry_run}));
    for (const ops::VerifiedData& one : all) {
      proofs.push_back(
          {{"instance", one.where.instance.text()},
           {"host", one.where.host.str()},
           {"snapshot",
            one.reply && !one.reply->snapshot.empty() ? Json(one.reply->snapshot) : Json()},
           {"empty", one.reply && one.reply->is_empty},
           {"error", one.reply ? Json() : Json(one.reply.error().message)}});
      text += verifiedDataText(one, dry_run);
      if (!one.reply) exit_code = exitCodeOf(one.reply.error().code);
    }
  }
  context.printEither(
      {{"format", 1}, {"proofs", proofs}, {"dry_run", dry_run}, {"exit", exit_code}}, text);
  return exit_code;
}

std::string chosenSnapshotText(const ops::RestoreChoice& choice) {
  const BackupSnapshot& snapshot = choice.snapshot;
  return fmt::format("snapshot {} of {} ({} old){}", snapshot.shortId(), formatTime(snapshot.time),
                     ageOfBackup(snapshot.time),
                     choice.rolls_back ? " with version " + snapshot.version : "");
}

std::string restoreQuestion(const ops::RestoreChoice& choice) {
  const Move& move = choice.move;
  if (move.id.index == kWholeReplicaSet)
    return fmt::format("Replace the live data of all members of {} with {}?", move.id.service,
                       chosenSnapshotText(choice));
  return fmt::format("Restore {} on {} from {}, and {}?", move.id, move.to,
                     chosenSnapshotText(choice),
                     choice.abandons_host ? fmt::format("give up its newer data on {}", move.from)
                                          : "set its present data aside");
}

// A host that the operator has just given up is no reason to report a failure.
int restoreExitCode(ops::RestoreOutcome outcome) {
  if (outcome.error) return exitCodeOf(*outcome.error, Leaves::kChangesUnlessRolledBack);
  if (outcome.choice.abandons_host) outcome.propagation.missed.erase(outcome.choice.move.from);
  return withPropagation(outcome.propagation, kExitOk);
}

std::string replicaSetRestoreText(const ops::RestoreOutcome& outcome, bool dry_run) {
  const ServiceName& service = outcome.choice.move.id.service;
  if (outcome.error)
    return fmt::format(
        "{}: {}: {}\n", service,
        outcome.error->code == Code::kRolledBack ? "NOT restored" : "the restore is not confirmed",
        outcome.error->message);
  const std::string what = fmt::format("from {}, through its primary on {}",
                                       chosenSnapshotText(outcome.choice), outcome.choice.move.to);
  if (dry_run) return fmt::format("{} would be restored {}\n", service, what);
  return fmt::format(
      "{}: restored {} in {}{}\n", service, what, humanDuration(outcome.took),
      outcome.previous.empty() ? "" : "; the previous data is snapshot " + outcome.previous);
}

std::string restoreText(const ops::RestoreOutcome& outcome, bool dry_run, const Painter& painter) {
  if (outcome.choice.move.id.index == kWholeReplicaSet)
    return replicaSetRestoreText(outcome, dry_run);
  const ops::DeployOutcome& rollout = *outcome.services.front().outcome;
  const Move& move = outcome.choice.move;
  const std::string what =
      fmt::format("on {} from {}", move.to, chosenSnapshotText(outcome.choice));
  if (dry_run)
    return fmt::format("{}{} would be restored {}\n",
                       planText(rollout.planned, rollout.plan, painter), move.id, what);
  std::string text;
  for (const ops::InstanceFailure& failure : rollout.failures) text += failureText(failure);
  if (!outcome.error)
    return fmt::format("{}{}: restored {} in {}\n", text, move.id, what,
                       humanDuration(outcome.took));
  return fmt::format(
      "{}{}\n{}: {}\n", text, outcome.error->message, move.id,
      restoreExitCode(outcome) == kExitPartial
          ? fmt::format(
                "the restore did not finish; no data was deleted; see 'clusterctl status {}'",
                move.id.service)
          : "NOT restored; its data is as it was");
}

Result<InstanceId> parseRepositoryPath(const std::string& text) {
  if (!text.ends_with("/primary")) return parseInstanceId(text);
  CCTL_TRY(const ServiceName service, parseServiceName(text.substr(0, text.rfind('/'))));
  return InstanceId{service, kWholeReplicaSet};
}

Result<ops::RepositoryName> parseRepositoryName(const std::string& text) {
  const size_t slash = text.find('/');
  const std::string cluster = text.substr(0, slash);
  const Result<InstanceId> instance = parseRepositoryPath(text.substr(slash + 1));
  if (instance && parseServiceName(cluster)) return ops::RepositoryName{cluster, *instance};
  return fail(
      Code::kUsage,
      "--from needs CLUSTER/SERVICE/INDEX, such as production/db/0, or CLUSTER/SERVICE/primary");
}

struct RestoreOptions {
  std::string instance, to, from;
  ops::RestoreDataRequest request;
};

Result<int> runDataRestore(Context& context, RestoreOptions options) {
  ops::RestoreDataRequest& request = options.request;
  const bool is_service = !options.instance.contains('/');
  CCTL_TRY(request.id,
           asUsage(parseRepositoryPath(options.instance + (is_service ? "/primary" : ""))));
  if (!options.from.empty()) {
    CCTL_TRY(request.from, parseRepositoryName(options.from));
  }
  CCTL_TRY(request.lock_wait, context.lockWait());
  CCTL_TRY(ops::Operation * operation, context.operation());
  if (!options.to.empty()) {
    CCTL_TRY(const Host* host, asUsage(operation->inventory().host(options.to)));
    request.to = host->name;
  }
  request.dry_run = context.globals().dry_run;
  request.confirm = [&](const ops::RestoreChoice& choice) {
    return context.confirm(restoreQuestion(choice));
  };
  CCTL_TRY(const ops::RestoreOutcome outcome, ops::restoreData(*operation, request));
  const int exit_code = outcome.is_needless ? kExitOk : restoreExitCode(outcome);
  warnMissed(context, outcome.propagation.missed);
  const Json json{
      {"format", 1},
      {"instance", options.instance},
      {"from", outcome.choice.move.from.str()},
      {"to", outcome.choice.move.to.str()},
      {"snapshot", outcome.is_needless ? Json() : backupSnapshotJson(outcome.choice.snapshot)},
      {"dry_run", request.dry_run},
      {"error", outcome.error ? Json(outcome.error->message) : Json()},
      {"exit", exit_code}};
  context.printEither(withPropagation(outcome.propagation, json),
                      outcome.is_needless
                          ? fmt::format("{}: nothing to do; it has its data on {}\n",
                                        options.instance, outcome.choice.move.from)
                          : restoreText(outcome, request.dry_run, context.painter()));
  return exit_code;
}

}  // namespace

Run defineDataBackup(CLI::App& app) {
  auto target = std::make_shared<std::string>();
  auto force = std::make_shared<bool>(false);
  app.add_option("TARGET", *target)->required();
  app.add_flag("--force", *force);
  return [target, force](Context& context) { return runDataBackup(context, *target, *force); };
}

Run defineDataVerify(CLI::App& app) {
  auto target = std::make_shared<std::string>();
  auto repair = std::make_shared<bool>(false);
  app.add_option("TARGET", *target)->required();
  app.add_flag("--repair", *repair);
  return [target, repair](Context& context) { return runDataVerify(context, *target, *repair); };
}

Run defineDataRestore(CLI::App& app) {
  auto options = std::make_shared<RestoreOptions>();
  const auto is_given = [](const std::string& value) { return value.empty() ? "is empty" : ""; };
  app.add_option("INSTANCE", options->instance)->required();
  app.add_option("--to", options->to)->type_name("HOST")->check(is_given);
  app.add_option("--snapshot", options->request.snapshot)->type_name("ID")->check(is_given);
  app.add_option("--from", options->from)->type_name("SOURCE")->check(is_given);
  app.add_flag("--if-lost", options->request.only_if_lost);
  app.add_flag("--with-version", options->request.with_version);
  app.add_flag("--skip-unreachable", options->request.skip_unreachable);
  return [options](Context& context) { return runDataRestore(context, *options); };
}

Json backupsJson(const std::vector<ops::InstanceBackups>& all) {
  Json list = Json::array();
  for (const auto& [where, status, snapshots, origin] : all) {
    Json& one = list.emplace_back(
        Json{{"instance", repositoryPath(where.instance)},
             {"last", status ? backupSuccessJson(status->last) : Json()},
             {"failure", status && !status->failure.empty() ? Json(status->failure) : Json()},
             {"origin", origin.empty() ? Json() : Json(origin)},
             {"check", status ? backupProofJson(status->check) : Json()},
             {"verify", status ? backupProofJson(status->verify) : Json()},
             {"snapshots", snapshots ? Json::array() : Json()}});
    for (const BackupSnapshot& snapshot : snapshots.value_or(BackupSnapshots()))
      one["snapshots"].push_back(
          backupSnapshotJson(snapshot, status.value_or(protocol::BackupStatus())));
  }
  return list;
}

std::string backupsText(const std::vector<ops::InstanceBackups>& all, bool with_snapshots,
                        const Painter& painter) {
  Table lasts(
      {"INSTANCE", "LAST BACKUP", "AGE", "SIZE", "SNAPSHOTS", "CHECKED", "VERIFIED", "FAILURE"},
      {"FAILURE"});
  Table each({"INSTANCE", "SNAPSHOT", "TIME", "AGE", "KIND", "VERSION", "EPOCH", "ORIGIN"});
  for (const auto& [where, reported, snapshots, origin] : all) {
    const protocol::BackupStatus status = reported.value_or(protocol::BackupStatus());
    std::optional<WallTime> last;
    for (const BackupSnapshot& one : snapshots.value_or(BackupSnapshots())) {
      const bool is_foreign = !one.origin.empty() && one.origin != origin;
      if (!is_foreign && !one.is_before_restore) last = one.time;
      if (with_snapshots)
        each.add(
            {repositoryPath(where.instance), one.shortId(), formatTime(one.time),
             ageOfBackup(one.time),
             fmt::format("{}{}", snapshotKind(one), isKnownEmpty(one, status) ? " (empty)" : ""),
             one.version, std::to_string(one.epoch),
             originName(one.origin) + (is_foreign ? " (another cluster)" : "")});
    }
    if (!last && status.last) last = status.last->at;
    lasts.add({repositoryPath(where.instance), last ? formatTime(*last) : "-",
               last ? ageOfBackup(*last) : "-",
               status.isLastEmpty() ? "empty"
               : status.last        ? humanSize(status.last->bytes)
                                    : "-",
               snapshots ? std::to_string(snapshots->size()) : "unknown",
               backupProofText(status.check), backupProofText(status.verify),
               firstBackupFailure(status)});
  }
  return (each.empty() ? "" : "\n" + each.text(painter)) +
         (lasts.empty() ? "" : "\n" + lasts.text(painter));
}

}  // namespace cctl::cli
