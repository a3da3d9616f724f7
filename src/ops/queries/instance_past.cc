#include "ops/queries/instance_past.h"

#include <algorithm>

namespace cctl::ops {
namespace {

// Allows for hosts whose clocks lag.
constexpr Millis kStayMargin = std::chrono::hours(1);

}  // namespace

protocol::LogListRequest requestForPastOf(const std::optional<Target>& target) {
  return {target ? target->filter() : ""};
}

std::vector<InstanceStay> staysSince(WallTime since, const std::optional<Target>& target,
                                     const std::map<HostName, protocol::LogListReply>& replies) {
  std::vector<InstanceStay> stays;
  for (const auto& [host, reply] : replies) {
    const auto first = std::ssize(stays);
    const auto add = [&](const protocol::InstanceRef& ref, WallTime until, InstanceStay stay) {
      stay.where = {{ServiceName(ref.service), ref.index}, host};
      if (until + kStayMargin >= since && (!target || target->covers(stay.where.instance)) &&
          !std::ranges::contains(stays.begin() + first, stays.end(), stay.where,
                                 &InstanceStay::where))
        stays.push_back(std::move(stay));
    };
    for (const protocol::KeptLog& log : reply.logs)
      add(log.instance, log.written, {.where = {}, .has_log = true, .can_mask = log.can_mask});
    for (const protocol::Stay& stay : reply.stays) add(stay.instance, stay.until, {});
  }
  return stays;
}

}  // namespace cctl::ops
