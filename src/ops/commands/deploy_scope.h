// Where a deploy places its instances, which hosts that concerns, and the push of the release.
#pragma once

#include "ops/artifacts/release_source.h"
#include "ops/commands/deploy_request.h"
#include "ops/core/render.h"
#include "ops/engine/one_off.h"

namespace cctl::ops {

// The input of one service's deploy or move.
struct Deployment {
  Operation& operation;
  const DeployRequest& request;
  const ReleaseSource& release;
  const Inventory&
      inventory;  // that has the manifest; hosts and other services are the operation's
  const Manifest& manifest;

  bool isMove() const { return !request.moves.empty(); }
  bool concerns(int index) const { return !isMove() || request.moves.contains(index); }
  // Also if only the inventory's manifest says so, and the deployed one does not yet.
  bool isStateful() const;
  bool hasHooks() const;
};

struct Scope {
  Desired desired;
  Placement before;     // as the registry has it
  Placement placement;  // of a move: only the instances that move
  std::vector<int> held;
  std::vector<int> released;  // were stopped for a drained host, which they now leave
  std::map<InstanceId, Handover> handovers;
  size_t most_unreachable = 0;
  std::vector<HostConnection*> hosts;  // those that have, or are to have, an instance
  std::vector<HostName> skipped;
  std::set<HostName> observed;          // that reported their instances
  std::vector<HostConnection*> pushed;  // that this command has given the release
  RenderContext context;

  bool isSkipped(const HostName& host) const;
  std::vector<HostConnection*> targets() const;  // the hosts of `placement`
  Placement wholePlacement(const Deployment& deployment) const;
};

// Checks what needs no host, and begins to connect to all hosts, the service's first.
[[nodiscard]] Result<void> connectForDeploy(const Deployment& deployment);
[[nodiscard]] Result<Scope> findScope(const Deployment& deployment);
// A host that is lost meanwhile is skipped if the limits allow that, which changes the scope.
[[nodiscard]] Result<Scope> pushRelease(const Deployment& deployment, Scope scope);

RunSetting settingOf(const Deployment& deployment, const Scope& scope);
Limits limitsOf(const Deployment& deployment, const Scope& scope);

}  // namespace cctl::ops
