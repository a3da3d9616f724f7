#include "ops/serving_checks/reload_checks.h"

#include "ops/core/probe.h"
#include "protocol/recheck.h"

namespace cctl::ops {

std::optional<std::string> failedRecheck(const Execution& run, const InstanceId& id,
                                         const Running& running) {
  Operation& operation = run.operation;
  const auto reply = askHost<protocol::RecheckReply>(
      operation.fleet, running.host,
      protocol::RecheckRequest{operation.ref(id), running.generation}, operation.cancel);
  return reply && !reply->passes ? std::optional(reply->answer) : std::nullopt;
}

Result<std::optional<Running>> awaitReloadable(const Execution& run, const Placed& where) {
  constexpr Millis kAskEvery{250};
  Operation& operation = run.operation;
  for (const Timer end(operation.runtime(), run.manifest().health.start_timeout);;) {
    CCTL_TRY(const HostReport report,
             reportOf(operation.fleet, where.host, run.service().str(), operation.cancel));
    const protocol::InstanceStatus* status = findGeneration(report.instances, where.instance.index);
    if (status == nullptr) return std::nullopt;
    if (status->state != protocol::InstanceState::kStarting) {
      Running running{where.host, status->generation, Version(status->version), status->ports,
                      status->restarts};
      running.is_reloaded = true;
      running.was_impaired = status->isImpaired() || failedRecheck(run, where.instance, running);
      return status->state == protocol::InstanceState::kReady ? std::optional(running)
                                                              : std::nullopt;
    }
    if (end.passed()) return fail(Code::kFailed, "not reloaded, because it is still starting");
    CCTL_CHECK(operation.runtime().sleep(kAskEvery, operation.cancel));
  }
}

}  // namespace cctl::ops
