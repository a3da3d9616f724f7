#include "ops/effects/effects.h"

#include <csignal>
#include <utility>

#include "ops/core/probe.h"
#include "protocol/end_stop.h"
#include "protocol/generation_spec.h"
#include "protocol/pre_stop.h"

namespace cctl::ops {
namespace {

// Sends a request that may take as long as the instance's own timeouts allow.
template <typename Reply, typename Request>
Result<Reply> sendSlow(HostPool& hosts, const HostName& name, const Request& request,
                       const CancelToken* cancel, const Effects::Guard& guard = {}) {
  // The shim sends heartbeats meanwhile, and each one extends the deadline.
  constexpr Millis kUntilHeartbeat{75'000};
  return atHost<Reply>(hosts, name, [&](HostConnection& host) -> Result<Reply> {
    if (!guard) return host.shim->call<Reply>(request, Deadline::in(kUntilHeartbeat), cancel);
    return host.shim->call<Reply>(
        request, Deadline::in(kUntilHeartbeat), cancel,
        [&](const auto&... /*heartbeat*/) { return guard(); }, kUntilHeartbeat);
  });
}

// For the heartbeats of a stop, which may take minutes.
Effects::Guard reportSlowStop(const Operation& operation, const Placed& where) {
  return [&operation, where, is_reported = false]() mutable -> Result<void> {
    if (!std::exchange(is_reported, true))
      operation.events.phase(
          fmt::format("waiting for {0} on {1} to exit; `stop.grace` sets when it is killed, and "
                      "'clusterctl signal KILL {0}' does that now",
                      where.instance, where.host));
    return {};
  };
}

// Rewrites a register unchanged. A paused command that has read the old revision then fails to
// write.
Result<void> raiseRevision(registry::Registers& registers, const std::string& key) {
  for (int attempt = 0; attempt < 20; ++attempt) {
    CCTL_TRY(const protocol::RegisterValue value, registers.read(key));
    if (value.revision == 0) return {};
    CCTL_TRY(const auto reply, registers.write(key, value.revision, value.value));
    if (reply.swapped) return {};
  }
  return fail(Code::kConflict, "{}: others kept changing it; run the command again", key);
}

}  // namespace

Result<Desired> recordEdit(Operation& operation, const ServiceName& service,
                           const DesiredEdit& edit) {
  return updateDesired(operation.registers, service, edit.apply);
}

Result<protocol::AllocateReply> Effects::allocate(const Placed& where, const Manifest& manifest,
                                                  const std::vector<int>& avoid) const {
  const PortRange& pool = operation_.inventory().ports;
  protocol::AllocateRequest request{
      operation_.ref(where.instance), {}, pool.first, pool.last, avoid, caller()};
  for (const Port& port : manifest.ports)
    request.ports.push_back({port.name, port.fixed.value_or(0), port.socket, port.udp});
  return askHost<protocol::AllocateReply>(operation_.fleet, where.host, request, operation_.cancel);
}

Result<void> Effects::prepare(const HostName& host, protocol::GenerationSpec spec) const {
  const protocol::PrepareRequest request{std::move(spec), caller()};
  CCTL_CHECK(askHost(operation_.fleet, host, request, operation_.cancel));
  return {};
}

Result<protocol::StartReply> Effects::start(const Placed& where, int generation,
                                            const CancelToken* cancel, bool in_handover,
                                            const Guard& guard) const {
  const protocol::StartRequest request{operation_.ref(where.instance), generation, caller(),
                                       in_handover};
  return sendSlow<protocol::StartReply>(operation_.fleet, where.host, request, cancel, guard);
}

Result<protocol::StartReply> Effects::startMovedJob(const Placed& where, int generation,
                                                    const protocol::JobStatus& before,
                                                    bool in_handover) const {
  const protocol::StartRequest request{.instance = operation_.ref(where.instance),
                                       .generation = generation,
                                       .caller = caller(),
                                       .in_handover = in_handover,
                                       .last_run = before.last_run,
                                       .missed_run = before.missed_run};
  return sendSlow<protocol::StartReply>(operation_.fleet, where.host, request, operation_.cancel);
}

Result<protocol::StartReply> Effects::restart(const Placed& where,
                                              const protocol::GenerationSpec* files,
                                              const CancelToken* cancel) const {
  protocol::RestartRequest request{operation_.ref(where.instance), caller(), std::nullopt};
  if (files != nullptr) request.files = protocol::ReconfigureRequest{*files, caller()};
  return sendSlow<protocol::StartReply>(operation_.fleet, where.host, request, cancel);
}

Result<void> Effects::preStop(const Placed& where, int generation) const {
  const protocol::PreStopRequest request{operation_.ref(where.instance), generation, caller()};
  CCTL_CHECK(sendSlow<protocol::Empty>(operation_.fleet, where.host, request, operation_.cancel));
  return {};
}

Result<protocol::StopReply> Effects::stop(const Placed& where, int generation, int back_to,
                                          bool in_handover) const {
  const protocol::StopRequest request{
      operation_.ref(where.instance), generation, false, caller(), back_to, in_handover};
  return sendSlow<protocol::StopReply>(operation_.fleet, where.host, request, nullptr,
                                       reportSlowStop(operation_, where));
}

Result<protocol::StopReply> Effects::stopAfterRun(const Placed& where, int generation,
                                                  bool in_handover) const {
  const protocol::StopRequest request{.instance = operation_.ref(where.instance),
                                      .generation = generation,
                                      .hold = false,
                                      .caller = caller(),
                                      .in_handover = in_handover,
                                      .after_run = true};
  return sendSlow<protocol::StopReply>(operation_.fleet, where.host, request, nullptr);
}

Result<protocol::StopReply> Effects::hold(const Placed& where, const CancelToken* cancel,
                                          const std::string& by) const {
  protocol::StopRequest request{operation_.ref(where.instance), 0, true, caller()};
  if (!by.empty()) request.caller = {by, "its host had lost that it was stopped", token_};
  return sendSlow<protocol::StopReply>(operation_.fleet, where.host, request, cancel,
                                       reportSlowStop(operation_, where));
}

Result<protocol::StopReply> Effects::remove(const Placed& where, bool data_moved) const {
  const protocol::ForgetRequest request{operation_.ref(where.instance), caller(), data_moved};
  auto reply = sendSlow<protocol::StopReply>(operation_.fleet, where.host, request, nullptr);
  // Not found counts as success: the shim may have been killed after the removal and before its
  // reply.
  if (!reply && reply.error().code == Code::kNotFound) return protocol::StopReply{};
  return reply;
}

bool endStop(Operation& operation, const Placed& where) {
  const protocol::EndStopRequest request{operation.ref(where.instance), operation.caller(0)};
  const auto reply =
      askHost<protocol::EndStopReply>(operation.fleet, where.host, request, operation.cancel);
  return reply && reply->was_stopping;
}

// This request is never repeated, because the first signal may have arrived.
Result<void> Effects::signal(const Placed& where, int number, Millis timeout) const {
  CCTL_TRY(HostConnection * host, operation_.fleet.await(where.host));
  const protocol::SignalRequest request{operation_.ref(where.instance),
                                        number == 0 ? SIGHUP : number, caller(), number == 0};
  CCTL_CHECK(host->shim->call<protocol::Empty>(request, Deadline::in(kRequestTimeout + timeout)));
  return {};
}

Result<void> Effects::reconfigure(const Placed& where, const protocol::GenerationSpec& files,
                                  int signal, bool tries_checks) const {
  const protocol::ReconfigureRequest request{files, caller(), signal, tries_checks};
  Millis timeout = kRequestTimeout;
  for (const auto& command : {files.check, files.reload})
    if (command) timeout += command->timeout;
  // An image's own check may take 30 s.
  if (tries_checks)
    timeout += protocol::kReadinessTrials * files.ready.timeout.value_or(Millis(30'000));
  if (tries_checks && files.live)
    timeout += protocol::kLivenessTrials * (protocol::kBetweenLivenessTrials +
                                            std::max(files.live->interval, files.live->timeout));
  CCTL_TRY(
      const auto reply,
      atHost<protocol::ReconfigureReply>(operation_.fleet, where.host, [&](HostConnection& host) {
        return host.shim->call<protocol::ReconfigureReply>(request, Deadline::in(timeout));
      }));
  if (!reply.postponed.empty()) operation_.events.warning(where.instance.text(), reply.postponed);
  return {};
}

// An unreachable host learns the token from the next request that reaches it.
Result<void> Effects::fence() const {
  CCTL_CHECK(raiseRevision(operation_.registers, "desired/" + service_.str()));
  CCTL_CHECK(raiseRevision(operation_.registers, "endpoints/" + service_.str()));
  // A rollout may be starting instances on hosts that no register names yet, so all are fenced.
  const std::vector<HostName> hosts = allHosts(operation_.inventory());
  operation_.fleet.begin(hosts, Need::kShim);
  const std::vector<HostConnection*> connected = connectedOf(operation_.fleet, hosts);
  const auto replies = callEach(operation_, connected, [this](const HostConnection&) {
    return protocol::FenceRequest{service_.str(), caller()};
  });
  for (size_t i = 0; i < connected.size(); ++i)
    if (!replies[i])
      operation_.events.warning(connected[i]->name.str(), replies[i].error().message);
  return {};
}

Result<EndpointChange> Effects::changeEndpoints(const std::vector<InstanceId>& ids,
                                                const std::vector<Endpoint>& entries) const {
  const std::set<InstanceId> removed(ids.begin(), ids.end());
  EndpointChange change;
  const auto edit = [&](std::vector<Endpoint>& all) {
    change.before.endpoints = all;
    std::erase_if(all, [&](const Endpoint& one) { return removed.contains(one.instance); });
    putEndpoints(entries, all);
  };
  CCTL_TRY(change.after, updateEndpoints(operation_.registers, service_, edit));
  return change;
}

Result<bool> Effects::swapEndpoints(const ServiceEndpoints& changed) const {
  return replaceEndpoints(operation_.registers, service_, changed);
}

Result<void> Effects::deleteRecords() const {
  return deleteService(operation_.registers, service_);
}

}  // namespace cctl::ops
