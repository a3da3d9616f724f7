#include "shim/control/room_requests.h"

#include <algorithm>

#include "model/core/names.h"
#include "protocol/host_room.h"
#include "shim/control/heartbeat.h"
#include "shim/data/secret_store.h"
#include "shim/releases/generation_files.h"
#include "shim/releases/specs.h"
#include "shim/releases/verification.h"
#include "shim/supervise/supervisor.h"

namespace cctl::shim {
namespace {

Result<protocol::Empty> installSharedImage(Host& host, const ReleaseManifest& twin,
                                           const protocol::ImageShareRequest& request) {
  if (const auto installed = host.store.installTwin(twin, request.service); !installed)
    return fail(Code::kNotFound, "the image cannot be shared: {}", installed.error().message);
  protocol::Event event;
  event.kind = protocol::EventKind::kInstall;
  event.service = request.service;
  event.version = request.version;
  event.by = request.by;
  event.text = "installed";
  host.journal.append(std::move(event));
  return {};
}

// Verifies the other service's copy, and then links to it.
class ImageShare final : public Request {
 public:
  ImageShare(Host& host, const std::shared_ptr<const ReleaseManifest>& twin,
             const protocol::ImageShareRequest& request, const Responder& responder)
      : heartbeat_(host.loop, responder) {
    ReleaseCheck check(host.store.dirOf(*twin), twin, &host.store.cache());
    check.ignoreExtras();  // a start repairs both
    check.ignoreStandIns();
    verification_.emplace(
        host.loop, std::move(check), Verification::Purpose::kReport,
        [&host, twin, request, responder](const std::vector<Difference>& differences) {
          if (!differences.empty())
            return responder.error({Code::kNotFound, "the host's copy of the image is damaged"});
          answer<protocol::Empty>(responder)(installSharedImage(host, *twin, request));
        });
    verification_->begin();
  }

 private:
  Heartbeat heartbeat_;
  std::optional<Verification> verification_;
};

KeptRequest onImageShare(const Parts& parts, const protocol::ImageShareRequest& request,
                         const Responder& responder) {
  if (const auto name = parseServiceName(request.service); !name)
    return reject(responder, name.error());
  const auto twin = parts.host.store.findTwin(request.service, request.version, request.digest);
  if (!twin || std::ranges::count(request.processes, twin->service) == 0)
    return reject(responder, {Code::kNotFound, "the host has no such image to share"});
  return std::make_shared<ImageShare>(parts.host, twin, request, responder);
}

// The trees that rollouts have pinned, by service.
class TreePins {
 public:
  explicit TreePins(Host& host) : host_(host) {}

  void set(const protocol::ImagePinRequest& request) {
    pins_.erase(request.service);
    if (!request.pinned) return;
    for (const InstanceRecord& instance : host_.state.data().instances) {
      if (instance.ref.service != request.service) continue;
      const auto spec = readGeneration(host_.root, instance.ref, instance.current);
      const auto* image = spec ? host_.store.find(request.service, spec->version) : nullptr;
      if (image == nullptr) continue;
      Pin& pin = pins_[request.service];
      pin.trees.push_back(image->copy->tree_pin);
      pin.expiry = host_.loop.after(kLongestPin, [&pin] { pin.trees.clear(); });
    }
  }

 private:
  static constexpr Millis kLongestPin = std::chrono::hours(1);  // the command may be killed

  struct Pin {
    std::vector<std::shared_ptr<bool>> trees;
    Timer expiry;
  };

  Host& host_;
  std::map<std::string, Pin> pins_;
};

KeptRequest onSpecsTrim(const Parts& parts, const protocol::SpecsTrimRequest& request,
                        const Responder& responder) {
  const auto trim = [&]() -> Result<protocol::Empty> {
    CCTL_CHECK(parseServiceName(request.service));
    CCTL_CHECK(parts.supervisor.fence(request.service, request.caller));
    protocol::PruneRequest kept;
    kept.service = request.service;
    kept.keep_specs = request.keep;
    CCTL_CHECK(pruneOldSpecs(parts.host, kept, request.keep_newest));
    CCTL_CHECK(pruneSecrets(parts.host.root, kept));
    return {};
  };
  answer<protocol::Empty>(responder)(trim());
  return nullptr;
}

}  // namespace

void addRoomRequests(Router& router, const Parts& parts) {
  router.add(parts, onImageShare);
  router.add(parts, onSpecsTrim);
  const auto pins = std::make_shared<TreePins>(parts.host);
  router.add<protocol::ImagePinRequest>([pins](const auto& request, const Responder& responder) {
    pins->set(request);
    responder.reply(protocol::encodeReply(protocol::Empty{}));
    return nullptr;
  });
}

}  // namespace cctl::shim
