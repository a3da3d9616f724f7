#include "shim/control/room_requests.h"

#include <algorithm>

#include "model/core/names.h"
#include "protocol/generation_spec.h"
#include "protocol/host_room.h"
#include "shim/control/heartbeat.h"
#include "shim/control/record_requests.h"
#include "shim/data/secret_store.h"
#include "shim/prepare/linked_release.h"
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

// Builds and verifies an image's tree, so that its next start need not. That start reports a
// failure.
class TreeBuild final : public Request {
 public:
  TreeBuild(Host& host, std::shared_ptr<const ReleaseManifest> image, const Responder& responder)
      : host_(host),
        image_(std::move(image)),
        responder_(responder),
        heartbeat_(host.loop, responder),
        linker_(host) {
    protocol::GenerationSpec spec;
    spec.service = image_->service;
    spec.version = image_->version;
    spec.container.emplace();
    linker_.begin(spec, {}, [this](const Result<void>& built) { built ? verify() : end(false); });
  }

 private:
  void verify() {
    ReleaseCheck check(host_.store.dirOf(*image_), image_, &host_.store.cache());
    check.ignoreStandIns();
    verification_.emplace(host_.loop, std::move(check), Verification::Purpose::kStart,
                          [this](const auto& differences) { end(differences.empty()); });
    verification_->begin();
  }

  void end(bool is_intact) {
    if (is_intact) {
      image_->copy->checked = host_.loop.now();
      image_->copy->tree_built.reset();
      image_->copy->unstarted.insert(image_->service);
    }
    responder_.reply(protocol::encodeReply(protocol::Empty{}));
  }

  Host& host_;
  const std::shared_ptr<const ReleaseManifest> image_;
  const Responder responder_;
  Heartbeat heartbeat_;
  ReleaseLinker linker_;
  std::optional<Verification> verification_;
};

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
      if (spec) add(request.service, spec->version);
    }
    add(request.service, request.next_version);
  }

 private:
  void add(const std::string& service, const std::string& version) {
    const ReleaseManifest* image = host_.store.find(service, version);
    if (image == nullptr) return;
    Pin& pin = pins_[service];
    pin.trees.push_back(image->copy->tree_pin);
    pin.expiry = host_.loop.after(kLongestPin, [&pin] { pin.trees.clear(); });
  }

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
    dropSecretsOfFormerLogs(parts, request.service);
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
  router.add<protocol::ImagePinRequest>(
      [pins, &parts](const auto& request, const Responder& responder) -> KeptRequest {
        pins->set(request);
        if (const auto next = parts.host.store.share(request.service, request.next_version);
            next && next->isImage())
          return std::make_shared<TreeBuild>(parts.host, next, responder);
        responder.reply(protocol::encodeReply(protocol::Empty{}));
        return nullptr;
      });
}

}  // namespace cctl::shim
