#include "model/config/master_settings.h"

#include <iterator>

#include "model/config/inventory.h"
#include "model/core/utf8.h"
#include "model/parse/schema.h"

namespace cctl {
namespace {

constexpr std::string_view kLeaderEventNames[] = {
    "crash",    "crash-loop", "unhealthy",      "refused", "host-down",
    "failover", "brake",      "quorum-at-risk", "disk",    "memory",
    "cpu",      "deploy",     "deploy-failed",  "problem", "heartbeat"};
static_assert(std::size(kLeaderEventNames) == static_cast<size_t>(LeaderEvent::kHeartbeat) + 1);

}  // namespace

std::string ServeListen::text() const {
  if (!address.contains(':')) return fmt::format("{}:{}", address, port);
  return fmt::format("[{}]:{}", address, port);
}

bool ServeListen::isLoopback() const { return address.starts_with("127.") || address == "::1"; }

Result<ServeListen> parseServeListen(std::string_view text) {
  const size_t colon = text.rfind(':');
  std::string_view host = text.substr(0, colon);
  const bool brackets = host.starts_with('[') && host.ends_with(']');
  if (brackets) host = host.substr(1, host.size() - 2);
  const auto address = readIpAddress(host);
  const auto port =
      colon == std::string_view::npos ? std::nullopt : parseInteger(text.substr(colon + 1));
  if (!address || brackets != (host.contains(':')) || !port || *port < 1 || *port > 65535)
    return fail(Code::kBadInput,
                "\"{}\" is not an IP address and a port; use a value such as 127.0.0.1:8470 or "
                "\"[::]:8470\"",
                printable(text));
  return ServeListen{*address, static_cast<uint16_t>(*port)};
}

std::string_view leaderEventName(LeaderEvent event) {
  return kLeaderEventNames[static_cast<size_t>(event)];
}

std::optional<LeaderEvent> leaderEventFromName(std::string_view name) {
  for (size_t i = 0; i < std::size(kLeaderEventNames); ++i)
    if (kLeaderEventNames[i] == name) return static_cast<LeaderEvent>(i);
  return std::nullopt;
}

}  // namespace cctl
