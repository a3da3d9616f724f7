#include "ops/runs/run_input.h"

#include "base/base64.h"

namespace cctl::ops {
namespace {

Result<void> forwardInput(RunInput& input, ShimClient& shim, const protocol::RunRequest& run,
                          const CancelToken& stop) {
  for (;;) {
    CCTL_TRY(const RunInput::Part part, input.next(stop));
    const auto sent = shim.call<protocol::Empty>(
        protocol::RunInputRequest{run.spec.service, run.id, base64Encode(part.bytes), part.is_end,
                                  part.size},
        Deadline::never(), &stop);
    // The command has ended, or reads no more.
    if (!sent && sent.error().code == Code::kNotFound) return {};
    if (!sent || part.is_end) return sent.map([](const auto&) {});
  }
}

}  // namespace

InputForwarder::InputForwarder(RunInput& input, ShimClient& shim,
                               const protocol::RunRequest& request, CancelToken& run)
    : input_(input) {
  input.onStart();
  thread_ = std::thread([&] {
    result_ = forwardInput(input, shim, request, stop_);
    if (stop_.cancelled()) result_ = {};
    if (!result_) run.cancel();
  });
}

Result<void> InputForwarder::finish() {
  stop_.cancel();
  if (thread_.joinable()) thread_.join();
  input_.onEnd();
  return result_;
}

}  // namespace cctl::ops
