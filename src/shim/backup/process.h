// The processes of a backup or a restore. All of this blocks, and so belongs in a worker.
#pragma once

#include <atomic>
#include "base/cancel.h"
#include "protocol/instances.h"
#include "shim/launch/launcher.h"
#include "shim/os/shared_number.h"

namespace cctl::shim {

using ByteCounter = SharedNumber;

class BlockingProcess {
 public:
  // Collects its standard error. Messages call it `name`, and mask `secrets`.
  [[nodiscard]] static Result<std::unique_ptr<BlockingProcess>> start(
      std::string name, const Launcher& launcher, const Launch& launch, Streams streams,
      std::vector<std::string> secrets);
  // Interrupts it, so that restic removes its lock, and then kills its group.
  ~BlockingProcess();

  // Turns its standard error into the text of a message.
  void translateErrors(std::string (*translate)(std::string_view)) { translate_ = translate; }
  // `check` is called a few times a second during each wait. An error ends the process, and becomes
  // its outcome.
  void guard(std::function<Result<void>()> check) { guard_ = std::move(check); }

  bool endsWithin(Millis time);
  // An error unless it has exited with 0. kTimeout if it still runs.
  [[nodiscard]] Result<void> outcome() const;
  // `on_tick` is called several times a second.
  [[nodiscard]] Result<void> wait(Deadline deadline,
                                  const std::function<void(int pid)>& on_tick = {});

  const std::string& name() const { return name_; }
  bool exitedWith(int status) const { return exit_ && exit_->exit_status == status; }
  // With its secrets. Empty if there was too much to keep.
  std::string allErrors() const;
  std::string keptErrors() const;  // the last MiB, with its secrets
  std::string lastWords() const;   // for the end of a message
  int pid() const { return process_.pid; }

 private:
  BlockingProcess() = default;
  void applyGuard();

  std::string name_;
  std::vector<std::string> secrets_;
  Spawned process_;
  Fd errors_;
  std::optional<protocol::ExitReport> exit_;
  std::string (*translate_)(std::string_view) = nullptr;
  std::function<Result<void>()> guard_;
  Deadline next_guard_ = Deadline::in(Millis(0));
  Result<void> verdict_;  // of the guard
};

struct Relay {
  BlockingProcess& writer;
  int from;  // a non-blocking pipe
  BlockingProcess& reader;
  int to;  // non-blocking
};
// Succeeds once the writer has exited with 0, and all of its output is passed on. Only then may the
// caller end the reader's input. Returns the number of bytes.
[[nodiscard]] Result<uint64_t> relayAll(const Relay& relay, Deadline deadline,
                                        const ByteCounter& counter);

}  // namespace cctl::shim
