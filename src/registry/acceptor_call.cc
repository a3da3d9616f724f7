#include "registry/acceptor_call.h"

#include <condition_variable>

#include "base/text.h"

namespace cctl::registry {

Error noAnswer(const std::string& host, Millis after) {
  return {Code::kUnreachable,
          fmt::format("{}: its acceptor has not answered for {}", host, humanDuration(after))};
}

Result<AcceptorReply> callAcceptor(AcceptorLinks& links, const std::string& host,
                                   const AcceptorRequest& request, Millis timeout) {
  struct Call {
    std::mutex mutex;
    std::condition_variable answered;
    std::optional<Result<AcceptorReply>> reply;
  };
  const auto call = std::make_shared<Call>();  // a late reply outlives this function
  links.send(host, request, [call](Result<AcceptorReply> reply) {
    const std::lock_guard lock(call->mutex);
    call->reply = std::move(reply);
    call->answered.notify_one();
  });
  std::unique_lock lock(call->mutex);
  if (!call->answered.wait_for(lock, timeout, [&] { return call->reply.has_value(); }))
    return fail(noAnswer(host, timeout));
  return std::move(*call->reply);
}

}  // namespace cctl::registry
