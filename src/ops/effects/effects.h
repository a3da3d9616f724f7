// The only code that changes instances on hosts, or writes endpoints and `desired/S`.
// tests/check_ops.py enforces that.
//
// 1. Effects is built from a lease, and sends its fencing token with every request. A shim refuses
//    a token that is lower than one it has seen, so a command that has lost its lock changes
//    nothing.
// 2. A caller without a lease must name its reason (Unfenced).
// 3. Only the executor's steps change an instance or an endpoint. They get their Effects from the
//    constant Execution (execution.h).
// 4. Endpoints are written to the registry first, and then pushed to the hosts (name_push.h). A
//    host gets a patch if it has an earlier list (encoded_endpoints.h).
// 5. A host that has missed a push gets it from a master, or from the next command.
//
// host_settings.h pushes what belongs to no service: alerts and views.
#pragma once

#include "ops/core/operation.h"
#include "ops/effects/name_push.h"
#include "ops/plan/desired_edits.h"

namespace cctl::ops {

// The reason why a caller acts without the service's lock. Shims always accept such requests.
enum class Unfenced {
  kWithoutQuorum,  // the operator asked for it
  kConfigOnly,     // config and SIGHUP for a dependent service; it is not started or stopped
  kHealthOnly,     // endpoint states, written by compare-and-set
};

// The only writer of `desired/S`. Returns the new value.
[[nodiscard]] Result<Desired> recordEdit(Operation& operation, const ServiceName& service,
                                         const DesiredEdit& edit);

// Requests are sent once more if the shim was replaced meanwhile. Thread-safe.
class Effects {
 public:
  Effects(Operation& operation, const Lease& lease)
      : operation_(operation), service_(lease.service()), token_(lease.token()) {}
  Effects(Operation& operation, ServiceName service, Unfenced /*reason*/)
      : operation_(operation), service_(std::move(service)) {}

  Operation& operation() const { return operation_; }
  const ServiceName& service() const { return service_; }
  protocol::Caller caller() const { return operation_.caller(token_); }

  // Reserves a generation number and the manifest's ports.
  [[nodiscard]] Result<protocol::AllocateReply> allocate(const Placed& where,
                                                         const Manifest& manifest,
                                                         const std::vector<int>& avoid) const;
  [[nodiscard]] Result<void> prepare(const HostName& host, protocol::GenerationSpec spec) const;
  // A check that runs every few seconds during a start. Its error ends the wait, but not the start.
  using Guard = std::function<Result<void>()>;
  // Generation 0 is the current one. Blocks until it is ready or has failed. For `in_handover`, see
  // protocol::StopRequest.
  [[nodiscard]] Result<protocol::StartReply> start(const Placed& where, int generation,
                                                   const CancelToken* cancel = nullptr,
                                                   bool in_handover = false,
                                                   const Guard& guard = {}) const;
  // Starts a job with the results that it had on its former host.
  [[nodiscard]] Result<protocol::StartReply> startMovedJob(const Placed& where, int generation,
                                                           const protocol::JobStatus& before,
                                                           bool in_handover) const;
  // With `files`, the instance is reconfigured in the same request.
  [[nodiscard]] Result<protocol::StartReply> restart(
      const Placed& where, const protocol::GenerationSpec* files = nullptr,
      const CancelToken* cancel = nullptr) const;
  // kFailed if the generation's hook fails.
  [[nodiscard]] Result<void> preStop(const Placed& where, int generation) const;
  // Stops one generation. A boot then starts `back_to`, if no other generation runs.
  [[nodiscard]] Result<protocol::StopReply> stop(const Placed& where, int generation,
                                                 int back_to = 0, bool in_handover = false) const;
  // The same for a job, whose run goes on to its end.
  [[nodiscard]] Result<protocol::StopReply> stopAfterRun(const Placed& where, int generation,
                                                         bool in_handover = false) const;
  // Stops all generations until the next start, also across boots. `by` names another operator
  // whose stop this repeats.
  [[nodiscard]] Result<protocol::StopReply> hold(const Placed& where,
                                                 const CancelToken* cancel = nullptr,
                                                 const std::string& by = "") const;
  // Stops the instance and removes it from the host. It is no error if it is not there.
  [[nodiscard]] Result<protocol::StopReply> remove(const Placed& where,
                                                   bool data_moved = false) const;
  // Number 0 reloads as the generation's `reload` says. `timeout` is that of its command.
  [[nodiscard]] Result<void> signal(const Placed& where, int number, Millis timeout) const;
  // Replaces the generation's config. Unless `signal` is 0, it then reloads the process as its
  // `reload` says, or else by that signal. If `check` or `reload` fails, the old config stays.
  [[nodiscard]] Result<void> reconfigure(const Placed& where, const protocol::GenerationSpec& files,
                                         int signal, bool tries_checks = false) const;

  // Makes the registers and the service's hosts refuse the previous holder of the lock.
  [[nodiscard]] Result<void> fence() const;

  // Removes the entries of `ids`, and puts in `entries`.
  [[nodiscard]] Result<EndpointChange> changeEndpoints(const std::vector<InstanceId>& ids,
                                                       const std::vector<Endpoint>& entries) const;
  // Writes only over `changed.revision`. False if another writer was faster.
  [[nodiscard]] Result<bool> swapEndpoints(const ServiceEndpoints& changed) const;
  // Deletes the endpoints and the desired state.
  [[nodiscard]] Result<void> deleteRecords() const;

 private:
  Operation& operation_;
  ServiceName service_;
  uint64_t token_ = 0;
};

// Kills the instance if a stop is waiting for it, and says whether it did. It needs no lock.
bool endStop(Operation& operation, const Placed& where);

}  // namespace cctl::ops
