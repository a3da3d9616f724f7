// Verifies an installed release without blocking the event loop.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "shim/os/background.h"
#include "shim/releases/release_check.h"

namespace cctl::shim {

// A child process verifies a release with many files. A release with few files is hashed in slices
// on the loop, where the cache makes a repeated check almost free. Destroying it cancels the check.
//
// Many files are hashed only if their fingerprint has changed. Of verifications that begin
// together, one leads, and the others wait for its fingerprint.
class Verification {
 public:
  enum class Purpose {
    kStart,   // also removes stale Python bytecode
    kReport,  // changes nothing
  };
  using Done = std::function<void(std::vector<Difference>)>;

  // `loop` must outlive it. `done` may destroy it.
  Verification(EventLoop& loop, ReleaseCheck check, Purpose purpose, Done done);
  // May call `done` before it returns.
  void begin();

 private:
  void beginAfterLeader();
  void step();
  bool runInChild();
  void readResult(bool succeeded);
  void finish(std::vector<Difference> differences);

  EventLoop& loop_;
  ReleaseCheck check_;
  Purpose purpose_;
  Done done_;
  Timer next_;
  std::shared_ptr<bool> leading_;
  std::weak_ptr<bool> leader_;
  Fd result_;  // a memfd that the child writes
  Background child_;
  std::shared_ptr<bool> alive_ = std::make_shared<bool>(true);
};

}  // namespace cctl::shim
