// Finds out whether a connected shim has stopped answering.
#pragma once

#include <optional>

#include "ops/fleet/shim_client.h"
#include "protocol/watch.h"

namespace cctl::ops {

// Pings it, and waits for a second.
inline bool missesPing(ShimClient& shim) {
  const auto answer =
      shim.call<protocol::Empty>(protocol::PingRequest{}, Deadline::in(Millis(1'000)));
  return !answer && answer.error().code == Code::kUnreachable;
}

// ShimClient::findHang() as an error. It does not wait.
inline std::optional<Error> whyShimIsHung(ShimClient& shim, Millis patience) {
  const std::optional<Millis> silence = shim.findHang(patience);
  if (!silence) return std::nullopt;
  return Error{Code::kUnreachable,
               fmt::format("{}: no answer from the shim for {}, not even to a ping", shim.host(),
                           humanDuration(*silence)),
               Cause::kShimSilent};
}

}  // namespace cctl::ops
