#include "ops/change/image_pins.h"

#include <tuple>

#include "ops/core/probe.h"
#include "protocol/host_room.h"

namespace cctl::ops {

ImagePins::ImagePins(Operation& operation, const std::vector<Planned>& plans)
    : operation_(operation) {
  for (const Planned& one : plans) {
    const Desired& old = one.snapshot.desired;
    if (!one.intent.manifest().container || old.version == one.intent.setting.version.str())
      continue;
    for (const auto& [index, host] : old.placement)
      if (one.snapshot.hosts.contains(HostName(host)))
        services_[HostName(host)].insert(one.intent.service());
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
    for (const ServiceName& service : services_.at(host)) {
      const protocol::ImagePinRequest request{service.str(), pinned};
      CCTL_CHECK(askHost(operation_.fleet, host, request, operation_.cancel));
    }
    return {};
  };
  std::ignore = forEachOf<protocol::Empty>(operation_.fleet, hosts, send_to);
}

}  // namespace cctl::ops
