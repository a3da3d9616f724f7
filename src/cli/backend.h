// Replaces a command's own SSH sessions, so that it can run inside a master or the simulator.
#pragma once

#include <memory>

#include "ops/fleet/host_pool.h"
#include "ops/fleet/safety_rules.h"
#include "ops/state/identity.h"
#include "registry/register.h"

namespace cctl::ops {
struct Operation;
struct ReleaseSource;
}  // namespace cctl::ops

namespace cctl::serve {
struct CommandCall;
struct Principal;
}  // namespace cctl::serve

namespace cctl::cli {

class Backend {
 public:
  virtual ~Backend() = default;

  // Null: the command loads the inventory directory as usual.
  virtual std::shared_ptr<const Inventory> inventory() { return nullptr; }
  // Called at most once per Context, which releases the result before the arguments end.
  // `looks_only`: the command must not install or start a shim.
  [[nodiscard]] virtual Result<std::shared_ptr<ops::HostPool>> hosts(const Inventory& inventory,
                                                                     ops::EventSink& events,
                                                                     const CancelToken* cancel,
                                                                     bool looks_only) = 0;
  virtual registry::Registers& registers() = 0;
  virtual ops::Identity identity() = 0;
  // For the rules that apply before the command has its hosts.
  virtual ops::SafetyRules rules() const { return {}; }
  // A master runs no secret sources, and deploys releases that only a host has.
  virtual bool isMaster() const { return false; }
  // Gives a new operation what the backend knows of its caller.
  virtual void prepare(ops::Operation& /*operation*/) {}
  // See Operation::on_locked.
  [[nodiscard]] virtual Result<void> onLocked(ops::Operation& /*operation*/) { return {}; }
  // For a dry run in a master: the release that the client would upload, if any.
  virtual const ops::ReleaseSource* offeredRelease() const { return nullptr; }
  // In a master: the request of its client.
  virtual const serve::CommandCall* call() const { return nullptr; }
  // In a master: the token of its client, if that prints advice.
  virtual const serve::Principal* reader() const { return nullptr; }
};

}  // namespace cctl::cli
