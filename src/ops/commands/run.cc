#include "ops/commands/run.h"

#include <algorithm>

#include "base/digest.h"
#include "model/config/team_rules.h"
#include "model/core/output_mask.h"
#include "model/place/rules.h"
#include "ops/artifacts/release_source.h"
#include "ops/artifacts/stage.h"
#include "ops/core/audit_entry.h"
#include "ops/core/contacts.h"
#include "ops/core/new_record.h"
#include "ops/core/probe.h"
#include "ops/data/data_presence.h"
#include "ops/engine/change.h"
#include "ops/plan/targets.h"
#include "ops/rendering/deployed.h"
#include "ops/rendering/render_context.h"
#include "ops/serving_checks/replica_set.h"
#include "ops/teams/team_admission.h"

namespace cctl::ops {
namespace {

// The inventory to render from. The command takes the place of the deploy hooks, so that it is
// rendered like one and needs none of their secrets.
Result<Inventory> inventoryForRun(Operation& operation, const RunCommandRequest& request,
                                  const Desired& desired) {
  CCTL_CHECK(operation.inventory().service(request.service.str()));
  CCTL_TRY(const RunSetting setting,
           request.version ? plainSetting(operation, request.service)
                           : deployedSetting(operation, request.service, deployedTarget(desired)));
  Inventory inventory = *setting.inventory;
  HookCommand command;
  for (const std::string& word : request.command) command.run.push_back({word, {"COMMAND", 0, 0}});
  ServiceHooks& hooks = inventory.services.at(request.service).hooks;
  hooks.pre_deploy = std::move(command);
  hooks.post_deploy.reset();
  return inventory;
}

// On a host without an instance, the command sees itself as the first one.
Result<Placed> chooseRunHost(Operation& operation, const RunCommandRequest& request,
                             const Placement& placement) {
  Placement candidates = placement;
  if (request.host) {
    std::erase_if(candidates, [&](const Placed& one) { return one.host != *request.host; });
    if (candidates.empty())
      candidates.push_back(
          {{request.service, placement.empty() ? 0 : placement.front().instance.index},
           *request.host});
  }
  HostErrors errors;
  for (const Placed& one : candidates) {
    if (operation.inventory().findHost(one.host) == nullptr) continue;
    operation.fleet.begin({one.host}, Need::kPlaced);
    if (!connectedOf(operation.fleet, {one.host}, errors).empty()) return one;
  }
  if (errors.empty())
    return fail(Code::kUsage, "{} has no instance; name a host with --host", request.service);
  return fail(describeHostErrors(errors));
}

struct RunPlace {
  Placed where;
  Version version;
  int generation = 0;  // of the process that the command joins
};

// During a rollout, the instance has two generations. The current one comes first.
Result<RunPlace> findRunningInstance(Operation& operation, const RunCommandRequest& request,
                                     Placement candidates) {
  const std::string name = Target{request.service, request.index}.text();
  std::erase_if(candidates, [&](const Placed& one) {
    return one.instance.index != request.index.value_or(one.instance.index) ||
           one.host != request.host.value_or(one.host);
  });
  if (candidates.empty())
    return fail(Code::kUsage, "there is no instance {}{}; 'clusterctl status {}' lists them", name,
                request.host ? " on " + request.host->str() : "", request.service);
  HostErrors errors;
  for (const Placed& one : candidates) {
    if (operation.inventory().findHost(one.host) == nullptr) continue;
    operation.fleet.begin({one.host}, Need::kPlaced);
    if (connectedOf(operation.fleet, {one.host}, errors).empty()) continue;
    CCTL_TRY(HostConnection * host, operation.fleet.await(one.host));
    CCTL_TRY(HostReport report, probeHostStatus(*host, request.service.str(), operation.cancel));
    std::stable_partition(report.instances.begin(), report.instances.end(),
                          [](const auto& status) { return status.current; });
    for (const protocol::InstanceStatus& status : report.instances)
      if (status.index == one.instance.index && status.pid != 0)
        return RunPlace{one, Version(status.version), status.generation};
  }
  if (!errors.empty()) return fail(describeHostErrors(errors));
  return fail(Code::kFailed, "{} does not run; start it, or run the command without --inside",
              name);
}

Result<RunPlace> chooseRunPlace(Operation& operation, const RunCommandRequest& request,
                                const Manifest& manifest, const Desired& desired,
                                const Placement& placement) {
  if (request.inside && manifest.isReplicaSet() && !request.index && !request.host) {
    CCTL_TRY(const ReplicaSetMember primary,
             awaitPrimary(operation, request.service, Millis(2'000)));
    return findRunningInstance(operation, request, {primary.where});
  }
  if (request.inside) return findRunningInstance(operation, request, placement);
  CCTL_TRY(const Placed where, chooseRunHost(operation, request, placement));
  return RunPlace{where, request.version.value_or(Version(desired.version))};
}

// A running instance has its release, so neither the store nor another host needs it.
Result<ReleaseSource> releaseForRun(Operation& operation, const RunCommandRequest& request,
                                    const Version& version) {
  if (request.inside) return ReleaseSource();
  CCTL_TRY(ReleaseSource release, findRelease(operation, request.service, version, request.dry_run,
                                              FetchFiles::kWhenNeeded));
  CCTL_CHECK(
      checkReleaseDigest(operation.registers, request.service, version, release.info.digest));
  return release;
}

Result<protocol::RunResult> runMasked(Operation& operation, const RunCommandRequest& request,
                                      RunCommandOutcome& outcome,
                                      const OneOffRendering& rendering) {
  std::map<char, OutputMask> masks;
  const auto pass_on = [&](char stream, const std::string& bytes) {
    if (request.on_output && !bytes.empty()) request.on_output(stream, bytes);
  };
  const OnRunOutput mask_output = [&](char stream, std::string_view bytes) {
    pass_on(stream, masks.try_emplace(stream, rendering.spec.secrets).first->second.feed(bytes));
  };
  protocol::RunRequest run{"run-" + randomHex(8), rendering.spec, rendering.pre_deploy,
                           request.timeout,       false,          operation.caller(0)};
  if (!operation.team.empty()) run.timeout = kLongestTeamWait;
  run.inside = request.inside;
  run.input = request.input != nullptr;
  run.watches_input = request.watches_input;
  if (run.input) run.terminal = request.input->terminal();
  auto result = runOneOff(operation, outcome.host, run,
                          request.masks_secrets ? mask_output : request.on_output, request.input);
  for (auto& [stream, mask] : masks) pass_on(stream, mask.finish());
  if (const auto out = masks.find(protocol::kRunStdout); out != masks.end())
    outcome.masked_stdout = out->second.hasMasked();
  if (std::any_of(masks.begin(), masks.end(),
                  [](const auto& one) { return one.second.hasMasked(); }))
    operation.events.warning("",
                             "the output contained a secret, which was replaced by \"(secret)\"; "
                             "--stdin leaves the output as it is");
  return result;
}

// A move refuses a command in progress, but may have been complete before this one began.
Result<void> checkNotMoved(Operation& operation, const Placed& where) {
  const Desired now = readDesired(operation.registers, where.instance.service).value_or(Desired());
  const auto placed = now.placement.find(where.instance.index);
  if (placed == now.placement.end() || placed->second == where.host.str()) return {};
  return fail(Code::kFailed,
              "{} was moved to {} meanwhile, so its data may lack what the command wrote on {}",
              where.instance, placed->second, where.host);
}

}  // namespace

Result<RunCommandOutcome> runCommand(Operation& operation, const RunCommandRequest& request) {
  connectForChange(operation, {request.service}, Need::kStarted);
  CCTL_TRY(const Desired desired, readDesired(operation.registers, request.service));
  if (!request.version && desired.spec_digest.empty())
    return fail(Code::kUsage, "{} is not deployed; deploy it{}", request.service,
                request.inside ? "" : ", or name a release with --version");
  CCTL_TRY(const Inventory inventory, inventoryForRun(operation, request, desired));
  const Manifest& manifest = inventory.services.at(request.service);
  CCTL_CHECK(admitTeamSpec(operation, inventory, manifest, TeamSpecUse::kOwnOnly));
  if (request.host) CCTL_CHECK(checkTeamHost(operation, *request.host));
  Placement placement = placementOf(request.service, desired);
  if (placement.empty()) placement = examplePlacement(inventory, manifest);

  const auto context = std::make_shared<RenderContext>();
  CCTL_TRY(context->secrets,
           secretsFor(operation, inventory, manifest, SecretsFrom::kHosts, DeployHooks::kInclude));
  CCTL_TRY(const RunPlace place, chooseRunPlace(operation, request, manifest, desired, placement));
  const Placed& where = place.where;
  const Version& version = place.version;
  CCTL_CHECK(checkTeamHost(operation, where.host));
  if (!request.inside) CCTL_CHECK(checkDataPresent(operation, manifest, where));
  CCTL_CHECK(addMemberLists(operation, inventory, manifest, placement, *context));
  CCTL_TRY(const ReleaseSource release, releaseForRun(operation, request, version));
  CCTL_TRY(const OneOffRendering rendering,
           renderForRun(operation, {&inventory, &manifest, version, release.info.digest, context},
                        where, DeployHooks::kInclude, place.generation));
  RunCommandOutcome outcome{where.host, version, std::nullopt};
  if (request.dry_run) return outcome;
  const OutputMask mask(rendering.spec.secrets);
  operation.command = mask.apply(operation.command);  // the history and the journal keep it

  CCTL_TRY(HostConnection * host, operation.fleet.await(where.host));
  if (!request.inside) {
    CCTL_CHECK(recordRelease(operation.registers, request.service, release));
    const std::string no_spec;
    CCTL_CHECK(stageRelease(operation, {release, manifest, no_spec}, {host}));
  }

  ChangeRecord record = newRecord(operation, ChangeRecord::kRunsCommand, randomHex(8));
  record.signed_by = release.signers;
  // The history gets its entry only at the end, which a killed command never reaches.
  const std::string start =
      fmt::format("started with {} {} on {}", request.service, version, where.host);
  if (operation.team.empty())
    tryToRecordInAudit(operation, AuditChain::kCommands, ChangeRecord::kRunsCommand, start);
  else
    CCTL_CHECK(recordInAudit(operation, AuditChain::kCommands, ChangeRecord::kRunsCommand, start));
  operation.reached("run");
  auto result = runMasked(operation, request, outcome, rendering);
  ChangeEnd end =
      result ? ChangeEnd{result->succeeded() ? Ending::kDone : Ending::kFailed, runEndText(*result)}
             : ChangeEnd::of(result.error());
  end.detail = fmt::format("{} on {}: {}", version, where.host, mask.apply(end.detail));
  addToHistory(operation, request.service, std::move(record), end);
  CCTL_TRY(outcome.result, std::move(result));
  if (manifest.stateful && isPlacedOn(desired, where.instance.index, where.host))
    CCTL_CHECK(checkNotMoved(operation, where));
  return outcome;
}

}  // namespace cctl::ops
