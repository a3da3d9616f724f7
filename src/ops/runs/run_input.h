// Forwards the operator's input to a one-off command.
#pragma once

#include <thread>

#include "ops/fleet/fleet.h"
#include "protocol/runs.h"

namespace cctl::ops {

// Where the input comes from.
class RunInput {
 public:
  virtual ~RunInput() = default;

  struct Part {
    std::string bytes{};
    bool is_end = false;
    std::optional<protocol::TerminalSize> size{};  // the terminal's new one
  };
  // nullopt if the command gets a pipe.
  virtual std::optional<protocol::RunTerminal> terminal() const = 0;
  virtual void onStart() {}
  virtual void onEnd() {}
  // Blocks until there is more. It is called on another thread.
  [[nodiscard]] virtual Result<Part> next(const CancelToken& cancel) = 0;
};

// Forwards the input. Any failure cancels `run`, because a command must not take a part of its
// input for the whole.
class InputForwarder {
 public:
  // The references must outlive it.
  InputForwarder(RunInput& input, ShimClient& shim, const protocol::RunRequest& request,
                 CancelToken& run);
  ~InputForwarder() { (void)finish(); }
  InputForwarder(const InputForwarder&) = delete;
  InputForwarder& operator=(const InputForwarder&) = delete;

  [[nodiscard]] Result<void> finish();

 private:
  RunInput& input_;
  CancelToken stop_;
  Result<void> result_;
  std::thread thread_;
};

}  // namespace cctl::ops
