#include "ops/serving_checks/full_hosts.h"

#include "ops/core/probe.h"
#include "protocol/diagnostics.h"

namespace cctl::ops {

// A report omits the blocks that are reserved for root, which a shim may be able to use.
HostErrors findFullHosts(Operation& operation, const Snapshot& snapshot,
                         const std::vector<HostName>& hosts) {
  constexpr uint64_t kLeastFree = uint64_t{1} << 20;
  std::vector<HostName> suspects = hosts;
  std::erase_if(suspects, [&](const HostName& host) {
    const auto state = snapshot.hosts.find(host);
    return state == snapshot.hosts.end() ||
           state->second.disk_free.value_or(kLeastFree) >= kLeastFree;
  });
  const auto exams =
      forEachOf<protocol::DoctorReply>(operation.fleet, suspects, [&](const HostName& host) {
        return askHost<protocol::DoctorReply>(operation.fleet, host, protocol::DoctorRequest{},
                                              operation.cancel);
      });
  HostErrors full;
  for (size_t i = 0; i < suspects.size(); ++i)
    if (exams[i] && exams[i]->disk_free < kLeastFree)
      full[suspects[i]] = {Code::kNoSpace, fmt::format("{}: the disk is full", suspects[i])};
  return full;
}

}  // namespace cctl::ops
