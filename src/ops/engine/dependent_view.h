// Inspects one dependent service: which instances have outdated endpoints in their config, and
// which would have after a change. It changes nothing.
#pragma once

#include "ops/core/probe.h"
#include "ops/engine/publisher.h"

namespace cctl::ops {

// What a change of a service's endpoints comes to for one that depends on it.
struct DependantChange {
  ServiceName service;
  OnChange action = OnChange::kNone;
  size_t batch = 0;  // instances at once
  // Each, and how often: a roll-out in batches changes the endpoints with every batch.
  std::map<InstanceId, size_t> instances;
};

using Stages = std::vector<std::vector<Endpoint>>;

// An instance whose files are not what they should be now.
struct Stale {
  InstanceId id;
  HostConnection* host = nullptr;
  protocol::GenerationSpec fresh;
  bool waits = false;  // since its host started
  bool ready = false;
  bool is_lost = false;                // it knows nobody who serves: what it has is nothing to keep
  std::vector<ServiceName> emptied{};  // dependencies whose last endpoint leaves its config
};

class DependentView {
 public:
  // `cancel` (null: never) ends the work after the current batch.
  DependentView(Operation& operation, const Manifest& manifest, OnChange action, Why why,
                const CancelToken* cancel)
      : operation_(operation), manifest_(manifest), action_(action), why_(why), cancel_(cancel) {}

  // kBadInput: its files cannot be rendered with these endpoints, and can with those of today.
  Result<void> checkRenders(const ServiceName& of, const std::vector<Endpoint>& endpoints);
  // What would follow if `of` came to have these endpoints, one after the other; for those that
  // are stopped then, or by the same command before, apart.
  Result<std::vector<DependantChange>> foresee(const ServiceName& of, const Stages& stages,
                                               const std::set<InstanceId>& stopped_before);

 protected:
  Result<Placement> readPlacement();
  // Before batchSize(), where its instances restart: their hosts are asked.
  Result<void> readServing();
  // Without a quorum: the registry has it as stopped still.
  bool wasStartedByHand(const Placed& placed);
  bool isHeld(const InstanceId& id) const;
  Result<std::vector<Stale>> findStale(bool tell);
  // No command will bring up to date what cannot be rendered.
  void tellBehind(const InstanceId& id, const Error& error, bool tell);
  static std::string digestOf(const EndpointsByService& endpoints);
  // nullopt: nothing of it is there.
  Result<std::optional<protocol::GenerationSpec>> currentOf(const Placed& placed,
                                                            HostConnection& host);
  static bool seesTheSame(const protocol::GenerationSpec& a, const protocol::GenerationSpec& b);
  Result<size_t> countChanges(const Placed& placed, const ServiceName& of, const Stages& stages,
                              EndpointsByService endpoints);
  Result<std::optional<Stale>> look(const Placed& placed, const EndpointsByService& endpoints);
  // What serves still while a roll-out observes the next.
  Result<std::vector<Stale>> lookBeside(const Placed& placed, const EndpointsByService& endpoints);
  Result<std::optional<Stale>> compare(const InstanceId& id, HostConnection& host,
                                       const protocol::GenerationSpec& running,
                                       const EndpointsByService& endpoints);
  // Of the spec and with the variables that it runs with, which need not be what the inventory says
  // by now: only the endpoints are today's. What was a secret then stays one.
  Result<protocol::GenerationSpec> renderAgain(const InstanceId& id, HostConnection& host,
                                               const protocol::GenerationSpec& running,
                                               const EndpointsByService& endpoints);
  Result<protocol::GenerationSpec> renderAsItWas(const InstanceId& id, HostConnection& host,
                                                 const protocol::GenerationSpec& running,
                                                 const EndpointsByService& endpoints);
  // Of several there is always one that is left alone, and serves where any does.
  size_t batchSize() const;
  Result<std::optional<protocol::InstanceStatus>> statusOf(const Stale& one);

  Operation& operation_;
  const Manifest& manifest_;
  const OnChange action_;
  const Why why_;
  const CancelToken* const cancel_;
  Placement placement_;
  size_t serving_ = 0;  // those that clients are sent to
  bool is_rolling_ = false;
  bool is_unrenderable_ = false;  // with today's endpoints
  std::string refused_, digest_;  // of endpoints: those that did not do, and today's
  std::set<int> refused_by_;
  std::set<int> held_;
};

}  // namespace cctl::ops
