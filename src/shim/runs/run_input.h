// The standard input of a one-off run: a pipe, or a terminal that also has its output.
#pragma once

#include <functional>
#include <memory>
#include <optional>

#include "protocol/runs.h"
#include "shim/control/control_server.h"
#include "shim/os/event_loop.h"
#include "shim/os/users.h"

namespace cctl::shim {

struct InputEnds {
  Fd shim;  // non-blocking
  Fd command;
};
// Both belong to `user`, so that the command can open /dev/stdin.
[[nodiscard]] Result<InputEnds> openInputPipe(const std::optional<User>& user);
[[nodiscard]] Result<InputEnds> openTerminal(const protocol::TerminalSize& size,
                                             const std::optional<User>& user);
void resizeTerminal(const Fd& terminal, const protocol::TerminalSize& size);

struct InputCallbacks {
  std::function<void()> on_write;  // the command may have got bytes
  std::function<void()> on_end;    // the client has sent all
};
// Answers a protocol::RunInputRequest. It waits for as long as the command does not read.
std::shared_ptr<Request> beginInputWrite(EventLoop& loop, const Fd& input, InputCallbacks callbacks,
                                         const Responder& responder);

}  // namespace cctl::shim
