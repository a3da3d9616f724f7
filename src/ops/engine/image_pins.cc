#include "ops/engine/image_pins.h"

#include <algorithm>
#include <tuple>

#include "ops/core/probe.h"
#include "protocol/host_room.h"

namespace cctl::ops {

ImagePins::ImagePins(Operation& operation, const std::vector<Planned>& plans)
    : operation_(operation) {
  for (const Planned& one : plans) {
    const Desired& old = one.snapshot.desired;
    const std::string& version = one.intent.setting.version.str();
    if (!one.intent.manifest().container) continue;
    for (const auto& [index, host] : old.placement)
      if (old.version != version && one.snapshot.hosts.contains(HostName(host)))
        services_[HostName(host)].try_emplace(one.intent.service());
    const std::vector<InstanceId> withdrawn = itemsOf<WithdrawStep>(one.plan);
    for (const Placed& fresh : itemsOf<StartStep>(one.plan))
      if (std::ranges::count(withdrawn, fresh.instance) > 0)
        services_[fresh.host][one.intent.service()] = version;
  }
  send(true);
}

ImagePins::~ImagePins() { send(false); }

void ImagePins::send(bool pinned) const {
  std::vector<HostName> hosts;
  for (const auto& [host, services] : services_)
    if (!operation_.deaf.contains(host)) hosts.push_back(host);
  if (hosts.empty()) return;
  const auto send_to = [&](const HostName& host) -> Result<protocol::Empty> {
    for (const auto& [service, next] : services_.at(host)) {
      const protocol::ImagePinRequest request{service.str(), pinned, pinned ? next : ""};
      CCTL_TRY(const HostConnection* connection, operation_.fleet.await(host));
      // A shim handles requests in order, so only a build must be waited for.
      if (request.next_version.empty())
        connection->shim->send<protocol::Empty>(request, [](const Result<protocol::Empty>&) {});
      else
        CCTL_CHECK(askHost(operation_.fleet, host, request, operation_.cancel));
    }
    return {};
  };
  std::ignore = forEachOf<protocol::Empty>(operation_.fleet, hosts, send_to);
}

}  // namespace cctl::ops
