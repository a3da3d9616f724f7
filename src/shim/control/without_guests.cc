#include "shim/control/without_guests.h"

#include "shim/control/heartbeat.h"
#include "shim/host.h"
#include "shim/supervise/guests.h"
#include "shim/supervise/supervisor.h"

namespace cctl::shim {
namespace {

struct RequestWithoutGuests final : Request {
  void onDrained() override {
    if (const KeptRequest kept = inner) kept->onDrained();
  }

  Guests::Hold hold;
  KeptRequest inner;
};

}  // namespace

KeptRequest withoutGuests(const Parts& parts, const protocol::InstanceRef& owner, DataAccess access,
                          const Responder& responder, std::function<KeptRequest()> begin) {
  auto request = std::make_shared<RequestWithoutGuests>();
  request->inner = std::make_shared<Heartbeat>(parts.host.loop, responder);
  request->hold = parts.supervisor.guests().hold(
      owner, access, [weak = std::weak_ptr(request), begin = std::move(begin)] {
        if (const auto live = weak.lock()) live->inner = begin();
      });
  return request;
}

}  // namespace cctl::shim
