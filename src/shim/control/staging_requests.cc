#include "shim/control/staging_requests.h"

#include <malloc.h>
#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <optional>
#include <set>

#include "base/digest.h"
#include "base/file.h"
#include "model/core/names.h"
#include "protocol/staging.h"
#include "shim/control/chain_requests.h"
#include "shim/control/file_reads.h"
#include "shim/control/heartbeat.h"
#include "shim/host.h"
#include "shim/os/workers.h"
#include "shim/releases/host_facts.h"
#include "shim/releases/kept_packs.h"
#include "shim/releases/packs.h"
#include "shim/releases/specs.h"
#include "shim/releases/verification.h"

namespace cctl::shim {
namespace {

protocol::HostFactsReply gatherFactsAndTrim(const std::vector<std::string>& names) {
  protocol::HostFactsReply facts = gatherHostFacts(names);
  ::malloc_trim(0);  // libc was read into memory
  return facts;
}

bool hasOfferedSignatures(const Store& store, const protocol::OfferRequest& offer) {
  if (offer.signatures.empty()) return true;
  std::set<std::string> kept;
  for (const std::string& text : store.signatures(offer.service, offer.version))
    kept.insert(sha256Hex(text));
  return std::all_of(offer.signatures.begin(), offer.signatures.end(),
                     [&](const std::string& digest) { return kept.contains(digest); });
}

void replyToOffer(const Host& host, const protocol::OfferRequest& offer, bool has_release,
                  const Responder& responder) {
  protocol::OfferReply reply;
  reply.has_release = has_release;
  reply.has_spec = getSpec(host.root, {offer.service, offer.spec_digest}).has_value();
  reply.has_signatures = has_release && hasOfferedSignatures(host.store, offer);
  if (!reply.has_release || !reply.has_spec) reply.facts = gatherFactsAndTrim(offer.fact_names);
  if (!has_release) {
    for (const ReleaseManifest* other : host.store.releases(offer.service))
      if (other->version != offer.version) reply.others.push_back({other->version, other->digest});
    if (const auto same = host.store.findInAnyService(offer.version, offer.digest))
      reply.held_by = same->service;
  }
  responder.reply(protocol::encodeReply(reply));
}

// Verifies the installed release, and then replies.
class VerifiedOffer final : public Request {
 public:
  VerifiedOffer(Host& host, const std::shared_ptr<const ReleaseManifest>& release,
                const protocol::OfferRequest& offer, const Responder& responder)
      : heartbeat_(host.loop, responder),
        verification_(
            host.loop, ReleaseCheck(host.store.dirOf(*release), release, &host.store.cache()),
            Verification::Purpose::kStart,
            [&host, offer, responder](const std::vector<Difference>& differences) {
              const bool intact = std::all_of(differences.begin(), differences.end(),
                                              [](const Difference& one) { return one.extra; });
              replyToOffer(host, offer, intact, responder);
            }) {
    verification_.begin();
  }

 private:
  Heartbeat heartbeat_;
  Verification verification_;
};

class LinkTest final : public Request {
 public:
  explicit LinkTest(Responder responder) : responder_(std::move(responder)) {}

  void onData(std::string_view bytes) override {
    if (first_)
      bytes_ += bytes.size();
    else
      first_ = std::chrono::steady_clock::now();
  }

  void onEnd() override {
    const SteadyTime now = std::chrono::steady_clock::now();
    const auto took =
        std::chrono::duration_cast<std::chrono::microseconds>(now - first_.value_or(now));
    responder_.reply(protocol::encodeReply(
        protocol::LinkTestReply{bytes_, static_cast<uint64_t>(took.count())}));
  }

 private:
  Responder responder_;
  std::optional<SteadyTime> first_;
  uint64_t bytes_ = 0;
};

class PackUpload final : public Request {
 public:
  PackUpload(Host& host, KeptPacks& kept, protocol::PackPutRequest request, Fd file,
             Responder responder)
      : host_(host),
        kept_(kept),
        request_(std::move(request)),
        file_(std::move(file)),
        offset_(static_cast<uint64_t>(::lseek(file_.get(), 0, SEEK_CUR))),
        is_resumed_(offset_ > 0),
        responder_(std::move(responder)) {
    if (offset_ > request_.size)
      discard({Code::kCorrupt, "the stored pack is longer than announced"});
    else
      responder_.item(protocol::encodeReply(protocol::PackOffset{offset_}));
  }

  void onData(std::string_view bytes) override {
    if (hasher_) return;
    offset_ += bytes.size();
    if (offset_ > request_.size)
      return discard({Code::kCorrupt, "the pack is longer than announced"});
    if (const auto written = writeAll(file_.get(), bytes); !written) discard(written.error());
  }

  void onEnd() override {
    if (hasher_) return;
    if (offset_ < request_.size)
      return discard({Code::kCorrupt, "the pack is shorter than announced"});
    if (!is_resumed_ || request_.sha256.empty()) return accept();
    hasher_.emplace(
        host_.loop,
        [fd = file_.get()] {
          ::lseek(fd, 0, SEEK_SET);
          return sha256HexOfFd(fd);
        },
        [this](const Result<std::string>& sha256) {
          if (sha256 == request_.sha256) return accept();
          discard({Code::kCorrupt, "the stored part of the pack is damaged"});
        },
        Worker::Options{.file = file_.get()});
  }

 private:
  void accept() {
    if (request_.keep) kept_.keep(request_, std::move(file_));
    responder_.reply(protocol::encodeReply(protocol::Empty{}));
  }

  void discard(const Error& error) {
    removePack(host_.root, request_.service);
    responder_.error(error);
  }

  Host& host_;
  KeptPacks& kept_;
  protocol::PackPutRequest request_;
  Fd file_;
  uint64_t offset_;
  bool is_resumed_;
  Responder responder_;
  std::optional<Worker> hasher_;
};

KeptRequest onHostFacts(const Parts& /*parts*/, const protocol::HostFactsRequest& request,
                        const Responder& responder) {
  responder.reply(protocol::encodeReply(gatherFactsAndTrim(request.names)));
  return nullptr;
}

KeptRequest onOffer(const Parts& parts, const protocol::OfferRequest& offer,
                    const Responder& responder) {
  if (const auto name = parseServiceName(offer.service); !name)
    return reject(responder, name.error());
  if (const auto version = parseVersion(offer.version); !version)
    return reject(responder, version.error());
  const auto release = parts.host.store.share(offer.service, offer.version);
  const bool installed =
      release && release->digest == offer.digest && !(offer.needs_own_copy && release->share);
  if (installed && offer.verify)
    return std::make_shared<VerifiedOffer>(parts.host, release, offer, responder);
  replyToOffer(parts.host, offer, installed || offer.digest.empty(), responder);
  return nullptr;
}

KeptRequest onUnstaged(const Parts& parts, const protocol::UnstagedRequest& request,
                       const Responder& responder) {
  protocol::UnstagedReply reply;
  for (const protocol::StagedDeploy& one : request.deploys) {
    if (const auto name = parseServiceName(one.service); !name)
      return reject(responder, name.error());
    const ReleaseManifest* release = parts.host.store.find(one.service, one.version);
    const bool has_release = one.digest.empty() || (release && release->digest == one.digest);
    if (!has_release || !getSpec(parts.host.root, {one.service, one.spec_digest}))
      reply.services.push_back(one.service);
  }
  responder.reply(protocol::encodeReply(reply));
  return nullptr;
}

KeptRequest onReleaseRemove(const Parts& parts, const protocol::ReleaseRemoveRequest& request,
                            const Responder& responder) {
  if (const auto removed = removeRelease(parts.host, request); !removed)
    return reject(responder, removed.error());
  responder.reply(protocol::encodeReply(protocol::Empty{}));
  return nullptr;
}

KeptRequest onLinkTest(const Parts& /*parts*/, const protocol::LinkTestRequest& /*request*/,
                       const Responder& responder) {
  responder.item(protocol::encodeReply(protocol::Empty{}));
  return std::make_shared<LinkTest>(responder);
}

KeptRequest onPackPut(const Parts& parts, KeptPacks& kept, const protocol::PackPutRequest& request,
                      const Responder& responder) {
  removeStalePacks(parts.host.root, parts.host.loop.clock().wall());
  auto file = openPack(parts.host.root, request);
  if (!file) return reject(responder, file.error());
  return std::make_shared<PackUpload>(parts.host, kept, request, std::move(*file), responder);
}

KeptRequest onPackRead(const Parts& parts, KeptPacks& kept,
                       const protocol::PackReadRequest& request, const Responder& responder) {
  auto file = kept.open(request);
  if (!file) return reject(responder, file.error());
  return beginFileRead(parts.host.loop, std::move(*file), responder);
}

}  // namespace

void addStagingRequests(Router& router, const Parts& parts) {
  router.add(parts, onHostFacts);
  router.add(parts, onOffer);
  router.add(parts, onUnstaged);
  router.add(parts, onReleaseRemove);
  router.add(parts, onLinkTest);
  const auto kept = std::make_shared<KeptPacks>(parts.host.loop);
  addChainRequests(router, parts, kept);
  router.add<protocol::PackPutRequest>(
      [&parts, kept](const auto& request, const Responder& responder) {
        return onPackPut(parts, *kept, request, responder);
      });
  router.add<protocol::PackReadRequest>(
      [&parts, kept](const auto& request, const Responder& responder) {
        return onPackRead(parts, *kept, request, responder);
      });
}

}  // namespace cctl::shim
