#include "shim/control/release_requests.h"

#include "model/core/names.h"
#include "protocol/file_list.h"
#include "shim/control/file_reads.h"
#include "shim/control/record_requests.h"
#include "shim/control/room_requests.h"
#include "shim/control/staging_requests.h"
#include "shim/control/streams.h"
#include "shim/data/secret_store.h"
#include "shim/releases/specs.h"
#include "shim/supervise/cores.h"
#include "shim/supervise/supervisor.h"

namespace cctl::shim {
namespace {

using namespace protocol;

KeptRequest onPush(const Parts& parts, const PushRequest& request, const Responder& responder) {
  auto incoming = parts.host.store.push(request);
  if (!incoming) {
    responder.error(incoming.error());
    return nullptr;
  }
  return beginPush(parts.host, std::move(*incoming), request, responder);
}

KeptRequest onPushList(const Parts& parts, const PushListRequest& request,
                       const Responder& responder) {
  return beginListPush(parts.host, request, responder);
}

KeptRequest onReleases(const Parts& parts, const ReleasesRequest& request,
                       const Responder& responder) {
  for (const ReleaseManifest* release : parts.host.store.releases(request.service)) {
    const InstalledRelease item{release->service, release->version, release->digest,
                                parts.host.store.installedAt(*release)};
    responder.item(encodeReply(item));
  }
  responder.reply(encodeReply(Empty{}));
  return nullptr;
}

KeptRequest onVerify(const Parts& parts, const VerifyRequest& request, const Responder& responder) {
  return beginVerify(parts.host, parts.supervisor.running(), request, responder);
}

KeptRequest onReleaseShow(const Parts& parts, const ReleaseShowRequest& request,
                          const Responder& responder) {
  const ReleaseManifest* release = parts.host.store.find(request.service, request.version);
  if (release)
    responder.reply(encodeReply(ReleaseContents{
        release->digest, release->needsFileList() ? std::vector<ReleaseFile>() : release->files,
        parts.host.store.signatures(request.service, request.version), release->programs,
        release->private_paths}));
  else
    responder.error(
        {Code::kNotFound, fmt::format("{} {} is not there", request.service, request.version)});
  return nullptr;
}

NextFile eachFileOf(Host& host, const std::shared_ptr<const ReleaseManifest>& release) {
  return [&host, release, next = size_t{0}]() mutable -> Result<Fd> {
    while (next < release->files.size())
      if (const ReleaseFile& file = release->files[next++]; file.size > 0)
        return openReleaseFile(host, {release->service, release->version, file.path});
    return Fd();
  };
}

KeptRequest onReleaseRead(const Parts& parts, const ReleaseReadRequest& request,
                          const Responder& responder) {
  if (const auto release = parts.host.store.share(request.service, request.version);
      release && request.path == kWholeRelease)
    return beginFileRead(parts.host.loop, Fd(), responder, eachFileOf(parts.host, release));
  auto file = openReleaseFile(parts.host, request);
  if (file) return beginFileRead(parts.host.loop, std::move(*file), responder);
  responder.error(file.error());
  return nullptr;
}

KeptRequest onSignaturesPut(const Parts& parts, const SignaturesRequest& request,
                            const Responder& responder) {
  if (auto kept = parts.host.store.keepSignatures(request); !kept)
    responder.error(kept.error());
  else
    responder.reply(encodeReply(Empty{}));
  return nullptr;
}

KeptRequest onPrune(const Parts& parts, const PruneRequest& request, const Responder& responder) {
  // Whoever has taken over the lock may have pushed what nothing here needs yet.
  const auto pruned = [&]() -> Result<PruneReply> {
    CCTL_CHECK(parseServiceName(request.service));
    CCTL_CHECK(parts.supervisor.fence(request.service, request.caller));
    if (!request.dry_run)
      for (const GenerationId& id : generationsToPrune(parts.host, request))
        parts.supervisor.discard(id);
    CCTL_TRY(PruneReply reply, prune(parts.host, request));
    CCTL_CHECK(pruneSecrets(parts.host.root, request));
    if (!request.dry_run) dropSecretsOfFormerLogs(parts, request.service);
    return reply;
  };
  answer<PruneReply>(responder)(pruned());
  return nullptr;
}

KeptRequest onSpecPut(const Parts& parts, const SpecPutRequest& request,
                      const Responder& responder) {
  if (auto put = putSpec(parts.host.root, request); !put)
    responder.error(put.error());
  else
    responder.reply(encodeReply(Empty{}));
  return nullptr;
}

KeptRequest onSpecGet(const Parts& parts, const SpecGetRequest& request,
                      const Responder& responder) {
  auto text = getSpec(parts.host.root, request);
  if (text)
    responder.reply(encodeReply(SpecText{std::move(*text)}));
  else
    responder.error(text.error());
  return nullptr;
}

KeptRequest onSpareSpecs(const Parts& parts, const protocol::SpareSpecsRequest& /*request*/,
                         const Responder& responder) {
  responder.reply(encodeReply(listSpareSpecs(parts.host)));
  return nullptr;
}

KeptRequest onSpecRemove(const Parts& parts, const protocol::SpecRemoveRequest& request,
                         const Responder& responder) {
  answer<Empty>(responder)(removeSpareSpec(parts.host, request.spec));
  return nullptr;
}

}  // namespace

void addReleaseRequests(Router& router, const Parts& parts) {
  router.add(parts, onPush);
  router.add(parts, onPushList);
  router.add(parts, onReleases);
  router.add(parts, onVerify);
  router.add(parts, onReleaseShow);
  router.add(parts, onReleaseRead);
  router.add(parts, onSignaturesPut);
  router.add(parts, onPrune);
  router.add(parts, onSpecPut);
  router.add(parts, onSpecGet);
  router.add(parts, onSpareSpecs);
  router.add(parts, onSpecRemove);
  addStagingRequests(router, parts);
  addRoomRequests(router, parts);
}

}  // namespace cctl::shim
