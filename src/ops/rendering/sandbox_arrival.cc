#include "ops/rendering/sandbox_arrival.h"

#include <fmt/ranges.h>

#include <algorithm>
#include <memory>

#include "model/config/defaults.h"
#include "model/core/utf8.h"
#include "ops/core/probe.h"
#include "ops/core/render.h"
#include "protocol/shared_files.h"

namespace cctl::ops {
namespace {

RunSetting settingBeforeSandbox(RunSetting setting) {
  const auto owner = std::make_shared<const std::pair<std::shared_ptr<const void>, Manifest>>(
      setting.owner, withoutSandboxDefaults(*setting.manifest));
  setting.manifest = &owner->second;
  setting.owner = owner;
  return setting;
}

// Whether the instance lacks the defaults, and would keep its process under `before`.
Result<bool> keepsProcessWithoutHome(Operation& operation, const RunSetting& before,
                                     const EndpointsByService& endpoints, const Placed& one) {
  CCTL_TRY(const auto running, generationOn(operation, one, 0));
  if (running.has_home || running.user.empty()) return false;
  CCTL_TRY(const HostConnection* host, operation.fleet.await(one.host));
  CCTL_TRY(const Difference difference,
           compareWithToday(*host, before.inputFor(one.instance, endpoints), running));
  return difference.takes < (before.manifest->reload ? Takes::kNewProcess : Takes::kReload);
}

}  // namespace

Result<void> postponeSandbox(Operation& operation, const Desired& desired, Intent& intent) {
  if (!hasOwnHome(intent.manifest()) || intent.force ||
      desired.version != intent.setting.version.str() ||
      desired.spec_digest == intent.setting.digest())
    return {};
  RunSetting before = settingBeforeSandbox(intent.setting);
  CCTL_TRY(const EndpointsByService endpoints,
           endpointsFor(operation.registers, intent.manifest()));
  Placement deployed = placementOf(intent.service(), desired);
  std::erase_if(deployed,
                [&](const Placed& one) { return !std::ranges::contains(intent.hosts, one.host); });
  // The plan asks the same, and reports what fails here.
  const auto keeps = forEachOf<bool>(operation.fleet, deployed, [&](const Placed& one) {
    return keepsProcessWithoutHome(operation, before, endpoints, one);
  });
  if (std::ranges::any_of(keeps, [](const Result<bool>& one) { return one.value_or(false); }))
    intent.setting = std::move(before);
  return {};
}

Result<void> checkSandboxHidesNothing(Operation& operation, const Planned& planned) {
  const Manifest& manifest = planned.intent.manifest();
  if (!hasDefaultSandbox(manifest)) return {};
  // The files of another user are no longer the service's.
  std::vector<ObservedInstance> gaining = planned.snapshot.compared;
  std::erase_if(gaining, [](const ObservedInstance& one) {
    return !one.current || !one.difference.gains_sandbox || one.difference.changes_user;
  });
  auto replies = forEachOf<protocol::SharedFilesReply>(
      operation.fleet, gaining, [&](const ObservedInstance& one) {
        return askHost<protocol::SharedFilesReply>(
            operation.fleet, one.host, protocol::SharedFilesRequest{operation.ref(one.id)},
            operation.cancel);
      });
  for (size_t i = 0; i < gaining.size(); ++i) {
    // The rollout's policy decides about a host that was lost just now.
    if (!replies[i] && replies[i].error().code == Code::kUnreachable) continue;
    CCTL_TRY(const protocol::SharedFilesReply reply, std::move(replies[i]));
    if (reply.paths.empty()) continue;
    return fail(Code::kRefused,
                "{}: nothing was changed: its new processes would get their own /tmp, /var/tmp and "
                "/dev/shm, but {} on {} uses {}. Add `sandbox: basic` to {} if no other program "
                "needs such files; otherwise add `mounts` for their directory, or `sandbox: off`",
                manifest.service, gaining[i].id, gaining[i].host,
                printable(fmt::format("{}", fmt::join(reply.paths, ", ")), 300),
                manifest.where.file);
  }
  return {};
}

}  // namespace cctl::ops
