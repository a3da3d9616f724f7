#include "ops/change/decide_origin.h"

#include <fmt/ranges.h>

#include <algorithm>

#include "ops/artifacts/privilege.h"

namespace cctl::ops {
namespace {

std::string describeOtherCommit(const Check& c, const OtherCommit& other) {
  const std::string way =
      fmt::format("take its manifest and templates from {}, and run 'clusterctl apply {}'",
                  other.running_commit.empty() ? "that version's commit"
                                               : "commit " + other.running_commit.substr(0, 12),
                  c.application());
  if (other.settings.empty())
    return fmt::format(
        "a job deploys its settings, and yours belong to another commit than the running {}; pull, "
        "or after a rollback, {}",
        c.wanted.version, way);
  return fmt::format(
      "the edits of {} belong to a job that has failed or was rolled back, and not to the running "
      "{}; to change a secret or another setting until a job succeeds, {}",
      fmt::join(other.settings, ", "), c.wanted.version, way);
}

}  // namespace

void colleaguesChangesStay(Check& c) {
  if (!c.seen.plan->newcomers_secrets.empty())
    c.warn(c.application().str(), c.seen.plan->newcomers_secrets);
  const auto refuse = [&](const std::string& why) {
    c.refuse(
        Code::kStalePlan, fmt::format("{}: nothing was changed: {}", c.application(), why),
        commandStep("applies your files as they are",
                    fmt::format("apply {0} --set {0}={1}", c.application(), c.wanted.version)));
  };
  for (const auto& [file, change] : c.seen.plan->undone) refuse("this checkout lacks " + change);
  if (const auto& other = c.seen.plan->other_commit) refuse(describeOtherCommit(c, *other));
}

// An upload was admitted for the masters' manifest, and a token can roll back to any earlier one.
void keptSettingsAddNoPrivilege(Check& c) {
  if (!c.wanted.overruled) return;
  const std::set<std::string> users = shimUsersOf(c.seen.placement->targets);
  const std::string privilege = privilegeOf(c.manifest(), users);
  if (!privilege.empty() &&
      privilegeOf(c.wanted.overruled->inventory->services.at(c.wanted.service), users).empty())
    c.refuse(Code::kRefused,
             fmt::format("nothing was changed: with its deployed settings, {} {}, which the "
                         "masters' manifest does not allow",
                         c.wanted.service, privilege),
             commandStep("over SSH decides on its settings", "apply " + c.application().str()));
}

void onlyVersionChanges(Check& c) {
  const auto& changes = c.seen.plan->other_changes;
  if (!changes && c.wanted.options.version_only) c.require(fail(changes.error()));
  if (!changes || changes->empty() || !c.seen.plan->undone.empty()) return;
  const std::string text =
      fmt::format("besides the version, this inventory changes: {}", fmt::join(*changes, "; "));
  if (!c.wanted.options.version_only) return c.warn(c.wanted.service.str(), text);
  c.refuse(Code::kStalePlan,
           fmt::format("{}: nothing was changed: {}; {}, or deploy without --version-only",
                       c.wanted.service, text,
                       c.cluster.in_master ? adviceToDeploy(c.wanted) : "update your checkout"));
}

// A line that the running version has too differs from the manifest on purpose. One that the
// manifest has never copied, such as `console`, need not run, unless it is the migration.
void procfileEditsTakeEffect(Check& c) {
  const ProcfileUse& procfile = c.wanted.options.procfile;
  const ProcfileDigests& deployed = c.seen.plan->deployed_procfile;
  const auto was_copied = [&](const std::string& name) {
    return deployed.contains(name) &&
           (procfile.in_manifest.empty() ||
            std::ranges::count(procfile.in_manifest, deployed.at(name)) > 0);
  };
  for (const auto& line : procfile.lines)
    if (!deployed.empty() && std::ranges::count(deployed, line) == 0 &&
        std::ranges::count(procfile.unused, line.first) > 0 &&
        (line.first == "release" || was_copied(line.first)))
      c.refuse(
          Code::kStalePlan,
          fmt::format("{}: nothing was changed: the Procfile has a new command for `{}`, which "
                      "would not run; copy it into the manifest's `{}`{}",
                      c.application(), line.first,
                      line.first == "release" ? "hooks.pre_deploy" : "run",
                      c.wanted.from_job ? "" : ", and deploy over SSH"),
          commandStep("goes on without it",
                      fmt::format("deploy {} {}", c.application(), c.wanted.version)));
}

// A job builds with its own manifest, which may be newer than that of its cluster's masters.
void buildFitsCluster(Check& c) {
  const BundledValues& built = c.seen.plan->foreign_values;
  if (built.digests.empty() || (c.cluster.in_master && built.cluster == c.inventory().cluster))
    return;
  std::vector<std::string> names;
  for (const auto& [name, digest] : built.digests) names.push_back(name);
  c.refuse(
      Code::kRefused,
      fmt::format(
          "{}: nothing was changed: {} was built for the cluster {}, with another value of {}; if "
          "the program reads that when it starts, set `build.bundler_env: false`, and build again",
          c.application(), c.wanted.version, built.cluster, fmt::join(names, ", ")),
      commandStep("builds the current commit with this inventory's values",
                  "deploy " + c.application().str()));
}

// Whoever has stopped an application may be backing up or restoring its database.
void maintenanceIsUndisturbed(Check& c) {
  const Desired& desired = c.planned().snapshot.desired;
  const auto is_stopped_by_other = [&](const auto& one) {
    const Held* stop = stopOf(desired, one.first);
    return stop != nullptr && stop->by != c.cluster.identity.text();
  };
  if (c.cluster.in_master && (c.wanted.options.version_only || c.wanted.from_job) &&
      !desired.placement.empty() && std::ranges::count(c.plan.hooks, DeployHook::kPreDeploy) > 0 &&
      std::ranges::all_of(desired.placement, is_stopped_by_other))
    c.refuse(
        Code::kRefused,
        fmt::format(
            "{0}: nothing was changed: {1} has stopped it, and pre_deploy could change its data "
            "meanwhile; repeat this after 'clusterctl start {0}'; a job that is part of the "
            "maintenance {2}",
            c.application(), stopOf(desired, desired.placement.begin()->first)->by,
            c.wanted.from_job ? "needs a token without --settings" : "omits --version-only"));
}

void releaseIsNewer(Check& c) {
  if (c.seen.plan->is_older_release)
    c.warn(c.application().str(),
           fmt::format("{} is older than the running {}", c.wanted.version, c.plan.deployed));
}

// A tag can move, but a version cannot. No registry is asked, so this cannot tell whether it has.
void imageIsCurrent(Check& c) {
  const std::string& repository = c.manifest().repository;
  const std::string& former = c.seen.plan->former_repository;
  const std::string& version = c.wanted.version.str();
  const bool is_repeated =
      c.wanted.names_version &&
      std::ranges::count(c.planned().snapshot.desired.good, version, &GoodSpec::version) > 0;
  if (repository.empty() || c.wanted.names_source || (former.empty() && !is_repeated)) return;
  std::string stamp = formatTime(c.cluster.now).substr(0, 16);  // up to the minute
  std::erase_if(stamp, [](char one) { return one < '0' || one > '9'; });
  const auto tag_of = [&](const std::string& name) {
    const size_t dash = name.rfind('-');
    const bool has_stamp = dash != std::string::npos && name.size() - dash - 1 == stamp.size() &&
                           name.find_first_not_of("0123456789", dash + 1) == std::string::npos;
    return has_stamp ? name.substr(0, dash) : name;
  };
  const std::string text =
      fmt::format("a version never changes, so `{}` is the image that was stored first{}", version,
                  former.empty() ? "" : ", from " + former);
  const NextStep fetch = commandStep(
      "fetches today's", fmt::format("deploy {0} {1}-{2} --image {3}:{1}", c.application(),
                                     tag_of(version), stamp, repository));
  if (version == c.plan.deployed || (version != "latest" && version != tag_of(c.plan.deployed)))
    return c.warn(c.application().str(), text, fetch);
  c.refuse(Code::kRefused,
           fmt::format("{0}: nothing was changed: {1}; 'clusterctl rollback {0} {2}' returns to it",
                       c.application(), text, version),
           fetch);
}

}  // namespace cctl::ops
