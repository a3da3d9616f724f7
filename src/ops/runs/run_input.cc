#include "ops/runs/run_input.h"

#include <string_view>

namespace cctl::ops {
namespace {

// Sends the input as far as the shim has allowed it.
class CreditedInput {
 public:
  CreditedInput(RunInput& input, ShimClient& shim, const protocol::RunRequest& run,
                const CancelToken& stop)
      : input_(input), shim_(shim), run_(run), stop_(stop) {}

  Result<void> spendCredit(ShimClient::Upload& upload) {
    for (size_t credit = protocol::kRunInputCredit; credit > 0 && !has_ended_;) {
      if (unsent_.empty()) CCTL_CHECK(readPart());
      const std::string_view bytes = unsent_.substr(0, credit);
      CCTL_CHECK(upload.data(bytes));
      unsent_.remove_prefix(bytes.size());
      credit -= bytes.size();
      has_ended_ = part_.is_end && unsent_.empty();
      if (has_ended_) return upload.end();
    }
    return {};
  }

 private:
  Result<void> readPart() {
    CCTL_TRY(part_, input_.next(stop_));
    unsent_ = part_.bytes;
    if (part_.size)
      CCTL_CHECK(shim_.call<protocol::Empty>(
          protocol::RunResizeRequest{run_.spec.service, run_.id, *part_.size}, Deadline::never(),
          &stop_));
    return {};
  }

  RunInput& input_;
  ShimClient& shim_;
  const protocol::RunRequest& run_;
  const CancelToken& stop_;
  RunInput::Part part_;
  std::string_view unsent_;  // of part_
  bool has_ended_ = false;
};

Result<void> forwardInput(RunInput& input, ShimClient& shim, const protocol::RunRequest& run,
                          const CancelToken& stop) {
  CreditedInput credited(input, shim, run, stop);
  const auto sent = shim.call<protocol::Empty>(
      protocol::RunInputRequest{run.spec.service, run.id}, Deadline::never(), &stop,
      [&](const protocol::Frame&, ShimClient::Upload& upload) {
        return credited.spendCredit(upload);
      });
  // kNotFound: the command has ended, or reads no more.
  if (sent || sent.error().code == Code::kNotFound) return {};
  return fail(sent.error());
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
