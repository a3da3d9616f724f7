#include "ops/rendering/sandbox_arrival.h"

#include <fmt/ranges.h>

#include <algorithm>
#include <memory>
#include <ranges>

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

Result<void> checkNewSandbox(Operation& operation, const Planned& planned) {
  const Manifest& manifest = planned.intent.manifest();
  const auto mounted = manifest.openings.mounts | std::views::transform(&HostMount::host) |
                       std::ranges::to<std::vector>();
  // The files of another user are no longer the service's.
  const auto gains_default = [&](const ObservedInstance& one) {
    return hasOwnHome(manifest) && !manifest.sandbox && one.difference.gains_sandbox &&
           !one.difference.changes_user;
  };
  std::vector<ObservedInstance> asked = planned.snapshot.compared;
  std::erase_if(asked, [&](const ObservedInstance& one) {
    const bool mounts_anew =
        !mounted.empty() && !one.difference.empty() && one.difference.takes == Takes::kNewProcess;
    return !one.current || (!gains_default(one) && !mounts_anew);
  });
  auto replies = forEachOf<protocol::SharedFilesReply>(
      operation.fleet, asked, [&](const ObservedInstance& one) {
        return askHost<protocol::SharedFilesReply>(
            operation.fleet, one.host, protocol::SharedFilesRequest{operation.ref(one.id), mounted},
            operation.cancel);
      });
  for (const auto& [one, answer] : std::views::zip(asked, replies)) {
    // The rollout's policy decides about a host that was lost just now.
    if (!answer && answer.error().code == Code::kUnreachable) continue;
    CCTL_TRY(const protocol::SharedFilesReply reply, std::move(answer));
    if (!reply.missing.empty())
      return fail(Code::kRefused,
                  "{}: nothing was changed: it mounts {}, which {} does not have; create it, or "
                  "correct `mounts` in {}",
                  manifest.service, printable(reply.missing.front()), one.host,
                  manifest.where.file);
    if (reply.paths.empty() || !gains_default(one)) continue;
    return fail(Code::kRefused,
                "{}: nothing was changed: its new processes would get their own /tmp, /var/tmp and "
                "/dev/shm, but {} on {} uses {}. Add `sandbox: basic` to {} if it shares no such "
                "file with another program; otherwise add `mounts` for their directory, or "
                "`sandbox: off`",
                manifest.service, one.id, one.host,
                printable(fmt::format("{}", fmt::join(reply.paths, ", ")), 300),
                manifest.where.file);
  }
  return {};
}

}  // namespace cctl::ops
