#include "ops/artifacts/push.h"

#include <unistd.h>

#include <algorithm>
#include <span>

#include "model/core/image_layout.h"
#include "ops/artifacts/chained_push.h"
#include "ops/artifacts/pack_cache.h"
#include "ops/artifacts/relayed_pack.h"
#include "ops/artifacts/upload.h"
#include "protocol/file_list.h"
#include "protocol/host_room.h"
#include "protocol/pack.h"
#include "protocol/staging.h"
#include "release/release_json.h"

namespace cctl::ops {
namespace {

// A longer list is streamed, because a request is held in memory once for each host.
constexpr size_t kMostFilesInRequest = 1'000;
constexpr uint64_t kLargeImageTable = 256U << 10U;
constexpr size_t kMostProgramsBytes = 128U << 10U;  // they share a message with the file list

protocol::PushRequest encodePush(const Operation& operation, const ReleaseInfo& info) {
  protocol::PushRequest request;
  request.by = operation.identity.text();
  request.service = info.service.str();
  request.version = info.version.str();
  request.digest = info.digest;
  request.private_paths = info.private_paths;
  return request;
}

// With a `base`, it sends only the difference. The host has the lines of `packed` already.
Result<void> sendFileList(ShimClient::Upload& upload, const ReleaseInfo& info,
                          const BaseVersion* base, std::span<const uint32_t> packed) {
  std::string lines;
  const auto add = [&](const protocol::ReleaseFile& file) {
    protocol::appendFileLine(file, lines);
    return lines.size() < protocol::kMaxDataPayload ? Result<void>()
                                                    : upload.data(std::exchange(lines, {}));
  };
  const auto add_file = [&](uint32_t index) {
    return std::ranges::binary_search(packed, index) ? Result<void>()
                                                     : add(toWireFile(info.files[index]));
  };
  if (base == nullptr) {
    for (uint32_t index = 0; index < info.files.size(); ++index) CCTL_CHECK(add_file(index));
  } else {
    for (const uint32_t index : base->changed) CCTL_CHECK(add_file(index));
    for (const std::string& path : base->removed)
      CCTL_CHECK(add({path, protocol::kRemovedFile, 0, false, ""}));
  }
  CCTL_CHECK(upload.data(lines));
  return upload.end();
}

Result<uint64_t> sizeOfNeeded(const ReleaseInfo& info, const std::vector<uint32_t>& needed) {
  uint64_t total = 0;
  for (const uint32_t index : needed) {
    if (index >= info.files.size())
      return fail(Code::kCorrupt, "the shim asks for file {} of {}", index, info.files.size());
    total += info.files[index].size;
  }
  return total;
}

}  // namespace

Error alteredInStore(const release::ReleaseStore& store, const ReleaseInfo& release,
                     const std::string& problem) {
  return {Code::kRefused, fmt::format("{} {} in {} is not what was added: {}", release.service,
                                      release.version, store.directory(), problem)};
}

ReleaseSource ReleaseSource::forService(const ServiceName& process) const {
  ReleaseSource own = *this;
  if (!stored && info.service != process) own.stored = std::make_shared<const ReleaseInfo>(info);
  own.info.service = process;
  return own;
}

// One push request to one host.
class Pusher::Attempt {
 public:
  struct Options {
    Encoding best = Encoding::kRaw;  // the most elaborate encoding to consider
    Relay relay = Relay::kNo;
    const RelayedPack* relayed = nullptr;  // if set, it is the only source of the files
    const ChainedPush* chained = nullptr;
  };

  Attempt(const Pusher& pusher, HostConnection& host, const protocol::OfferReply* offer,
          const Options& options)
      : pusher_(pusher),
        operation_(options.chained != nullptr ? options.chained->operation : pusher.operation_),
        info_(pusher.release_.info),
        host_(host),
        offer_(offer),
        best_(options.best),
        relay_(options.relay),
        relayed_(options.relayed),
        chained_(options.chained) {}

  Result<void> run() {
    // A streamed list can be a difference, and omit the lines that a chain has passed on.
    const size_t most = chained_ != nullptr ? protocol::kMostUnlistedFiles : kMostFilesInRequest;
    const PackedList none;
    const PackedList& packed = chained_ && chained_->packed_list ? *chained_->packed_list : none;
    const bool listed = protocol::needsFileList(info_.files, &FileEntry::link_target) ||
                        (offer_ != nullptr && info_.files.size() > most);
    bool list_is_due = listed;
    const BaseVersion* base = listed ? baseOfList() : nullptr;
    const auto on_item = [&](const protocol::Frame& frame,
                             ShimClient::Upload& upload) -> Result<void> {
      if (std::exchange(list_is_due, false)) {
        CCTL_TRY(const auto start, protocol::decodeReply<protocol::PushListStart>(frame.payload));
        return sendFileList(upload, info_, start.has_base ? base : nullptr,
                            start.has_packed_list ? packed.files : none.files);
      }
      CCTL_TRY(const auto need, protocol::decodeReply<protocol::PushNeed>(frame.payload));
      if (need.files.empty()) return {};
      CCTL_CHECK(sendNeeded(upload, need.files));
      return upload.end();
    };
    const auto call = [&](const auto& request) {
      return host_.shim->call<protocol::PushReply>(request, transferDeadline(), operation_.cancel,
                                                   on_item);
    };
    protocol::PushRequest request = encodePush(operation_, info_);
    request.share = pusher_.share_;
    if (std::string programs = relayed_ ? relayed_->programs : release::programsToJson(info_);
        programs.size() <= kMostProgramsBytes && !pusher_.release_.on_hosts)
      request.programs = std::move(programs);
    if (!listed)
      for (const FileEntry& file : info_.files) request.files.push_back(toWireFile(file));
    CCTL_TRY(const auto reply, listed ? call(protocol::PushListRequest{
                                            request, base != nullptr ? base->patchable.digest : "",
                                            packed.digest})
                                      : call(request));
    outcome_.installed = reply.installed;
    return {};
  }

  const PushOutcome& outcome() const { return outcome_; }
  // The cached pack may be the reason for a failure.
  void discardPack() const { ::unlink(pack_path_.c_str()); }

 private:
  // May be null. The shim says if it lacks a relayed one.
  const BaseVersion* nearestBase() const {
    if (relayed_ != nullptr) return relayed_->base ? &*relayed_->base : nullptr;
    return best_ == Encoding::kPatch ? pusher_.packs_->nearestBase(offer_->others) : nullptr;
  }

  // Null unless a difference is shorter than the whole list.
  const BaseVersion* baseOfList() {
    if (offer_ != nullptr && !offer_->held_by.empty()) {
      same_release_.patchable.digest = info_.digest;
      return &same_release_;
    }
    const BaseVersion* base = nearestBase();
    return base != nullptr && base->changed.size() + base->removed.size() < info_.files.size()
               ? base
               : nullptr;
  }

  // Each new version of an image changes its table. Patching that costs less than a test of the
  // link.
  bool isMostlyImageTable(const std::vector<uint32_t>& needed, uint64_t total) const {
    return best_ == Encoding::kPatch && std::ranges::any_of(needed, [&](uint32_t index) {
             const FileEntry& file = info_.files[index];
             return file.path == kImageTable && file.size >= std::max(total / 2, kLargeImageTable);
           });
  }

  bool choosesForChain() const { return chained_ != nullptr && chained_->on_choice; }

  // Null if the pack has no patches.
  const ReleaseInfo* baseOfPack(const std::vector<uint32_t>& needed) const {
    return best_ == Encoding::kPatch ? pusher_.packs_->chooseBase(offer_->others, needed) : nullptr;
  }

  // nullopt: raw files.
  Result<std::optional<PackEffort>> chooseEffort(const std::vector<uint32_t>& needed,
                                                 uint64_t total) const {
    if (best_ == Encoding::kRaw) return std::nullopt;
    if (chained_ != nullptr && chained_->effort) return chained_->effort;
    if (choosesForChain() && pusher_.packs_->hasSmall(needed, baseOfPack(needed)))
      return PackEffort::kSmall;
    const bool needs_pack = relay_ == Relay::kLikely || isMostlyImageTable(needed, total);
    if (choosesForChain())
      return chooseEffortForChain(
          host_, total, {chained_->hosts, chained_->crosses_zones, needs_pack}, operation_.cancel);
    if (needs_pack) return PackEffort::kSmall;
    CCTL_TRY(const bool packs, isWorthCompressing(host_, total, {pusher_.hosts_, pusher_.at_once_},
                                                  operation_.cancel));
    return packs ? std::optional(PackEffort::kSmall) : std::nullopt;
  }

  Result<void> sendNeeded(ShimClient::Upload& upload, const std::vector<uint32_t>& needed) {
    CCTL_TRY(const uint64_t total, sizeOfNeeded(info_, needed));
    if (relayed_ != nullptr) {
      if (relayed_->fits(*offer_, needed)) return putPack(relayed_->pack);
      return fail(Code::kNotFound, "{} needs other files than the first host", host_.name);
    }
    CCTL_TRY(const std::optional<PackEffort> effort, chooseEffort(needed, total));
    if (effort) return sendPack(needed, total, *effort);
    if (choosesForChain()) CCTL_CHECK(chained_->on_choice(nullptr));
    Sender sender(operation_, host_, upload, pusher_.at_once_, total);
    for (const uint32_t index : needed) {
      CCTL_TRY(const Fd file, pusher_.release_.open(info_.files[index]));
      CCTL_CHECK(sender.send(file.get(), 0, info_.files[index].size));
    }
    outcome_.sent = total;
    return {};
  }

  Result<void> sendPack(const std::vector<uint32_t>& needed, uint64_t total, PackEffort effort) {
    const ReleaseInfo* base = baseOfPack(needed);
    outcome_.encoding = base ? Encoding::kPatch : Encoding::kCompressed;
    CCTL_TRY(const Pack pack, pusher_.packs_->get(needed, base, effort, operation_.cancel));
    pack_path_ = pack.path;
    if (relay_ != Relay::kNo) {
      const BaseVersion* nearest = nearestBase();
      outcome_.kept = {pack.id, pack.size, nearest ? nearest->patchable.version.str() : ""};
    }
    if (const ChosenPack chosen{pack, effort, total, needed}; choosesForChain())
      CCTL_CHECK(chained_->on_choice(&chosen));
    return putPack(pack);
  }

  // A shim deletes a pack whose stored part was damaged, so the second try sends all of it.
  Result<void> putPack(const Pack& pack) {
    const Result<void> put = putRestOfPack(pack);
    if (put || put.error().code != Code::kCorrupt || outcome_.resumed + outcome_.passed == 0)
      return put;
    operation_.events.warning(
        host_.name.str(), withoutHost(host_.name, put.error().message) + "; sending all of it");
    return putRestOfPack(pack);
  }

  Result<void> putRestOfPack(const Pack& pack) {
    const auto on_item = [&](const protocol::Frame& frame,
                             ShimClient::Upload& upload) -> Result<void> {
      CCTL_TRY(const auto start, protocol::decodeReply<protocol::PackOffset>(frame.payload));
      const uint64_t stored = std::min(start.offset, pack.size);
      const auto before = chained_ != nullptr ? chained_->stored_before() : std::nullopt;
      outcome_.resumed = std::min(stored, before.value_or(stored));
      outcome_.passed = stored - outcome_.resumed;
      const uint64_t rest = pack.size - stored;
      CCTL_CHECK(Sender(operation_, host_, upload, pusher_.at_once_, rest)
                     .send(pack.file.get(), stored, rest));
      outcome_.sent += rest;
      return upload.end();
    };
    CCTL_CHECK(host_.shim->call<protocol::Empty>(
        protocol::PackPutRequest{info_.service.str(), pack.id, pack.size,
                                 outcome_.kept.has_value(), pack.sha256},
        transferDeadline(), operation_.cancel, on_item));
    return {};
  }

  const Pusher& pusher_;
  const Operation& operation_;
  const ReleaseInfo& info_;
  HostConnection& host_;
  const protocol::OfferReply* offer_;
  Encoding best_;
  Relay relay_;
  const RelayedPack* relayed_;
  const ChainedPush* chained_;
  BaseVersion same_release_{};  // that another process has: the difference is empty
  PushOutcome outcome_;
  std::string pack_path_;
};

Pusher::Pusher(const Operation& operation, const ReleaseSource& release, size_t hosts, bool share)
    : operation_(operation),
      release_(release),
      hosts_(hosts),
      at_once_(std::max<size_t>(std::min(hosts, operation.fleet.forks()), 1)),
      share_(share),
      packs_(release.store ? std::make_unique<PackCache>(*release.store, release.asStored())
                           : nullptr) {}

Pusher::~Pusher() = default;

Result<bool> Pusher::shareInstalledImage(HostConnection& host) const {
  const ReleaseInfo& info = release_.info;
  if (!share_ || imageArchitectureOf(info.files) == nullptr) return false;
  const Inventory& inventory = operation_.inventory();
  std::vector<std::string> processes;
  for (const ServiceName& one : inventory.processesOf(inventory.applicationOf(info.service)))
    processes.push_back(one.str());
  const auto shared = host.shim->call<protocol::Empty>(
      protocol::ImageShareRequest{info.service.str(), info.version.str(), info.digest,
                                  operation_.identity.text(), processes},
      Deadline::in(kRequestTimeout), operation_.cancel);
  if (shared || shared.error().code == Code::kNotFound) return shared.has_value();
  return fail(shared.error());
}

Result<PushOutcome> Pusher::pushRelayed(HostConnection& host, const protocol::OfferReply& offer,
                                        const RelayedPack& relayed) const {
  CCTL_TRY(const bool is_shared, shareInstalledImage(host));
  if (is_shared) return PushOutcome{.installed = true};
  CCTL_TRY(HostConnection * bulk, operation_.fleet.bulk(host));
  Attempt attempt(*this, *bulk, &offer, {.relayed = &relayed});
  CCTL_CHECK(attempt.run());
  return attempt.outcome();
}

Pusher::Lack Pusher::estimateLack(const protocol::OfferReply& offer) const {
  const std::vector<FileEntry>& files = release_.info.files;
  Lack lack;
  if (const BaseVersion* base = packs_ ? packs_->nearestBase(offer.others) : nullptr) {
    lack.base_version = base->patchable.version.str();
    for (const uint32_t index : base->changed) lack.most_bytes += files[index].size;
  } else {
    for (const FileEntry& file : files) lack.most_bytes += file.size;
  }
  return lack;
}

// A patch that fails is followed by compressed files, and those by raw ones.
Result<PushOutcome> Pusher::push(HostConnection& host, const protocol::OfferReply* offer,
                                 Relay relay, const ChainedPush* chained) const {
  CCTL_TRY(const bool is_shared, shareInstalledImage(host));
  if (is_shared) return PushOutcome{.installed = true};
  CCTL_TRY(HostConnection * bulk, operation_.fleet.bulk(host));
  Encoding best = offer != nullptr && packs_ ? Encoding::kPatch : Encoding::kRaw;
  for (uint64_t wasted = 0;;) {
    Attempt attempt(*this, *bulk, offer, {best, relay, nullptr, chained});
    const Result<void> pushed = attempt.run();
    PushOutcome outcome = attempt.outcome();
    outcome.sent += wasted;
    if (pushed) return outcome;
    const Code code = pushed.error().code;
    if (code == Code::kCorrupt && release_.store) {
      attempt.discardPack();
      if (const auto problems = release_.store->check(release_.asStored());
          problems && !problems->empty())
        return fail(alteredInStore(*release_.store, release_.asStored(), problems->front()));
    }
    if (outcome.encoding == Encoding::kRaw || code == Code::kCancelled ||
        code == Code::kUnreachable || code == Code::kTimeout)
      return fail(pushed.error());
    const bool was_patch = outcome.encoding == Encoding::kPatch;
    operation_.events.warning(
        host.name.str(),
        fmt::format("{}; sending {} instead", withoutHost(host.name, pushed.error().message),
                    was_patch ? "whole files" : "uncompressed files"));
    best = was_patch ? Encoding::kCompressed : Encoding::kRaw;
    wasted = outcome.sent;
  }
}

Result<protocol::ReleaseContents> showRelease(HostConnection& host, const ServiceName& service,
                                              const Version& version, const CancelToken* cancel) {
  CCTL_TRY(auto contents, host.shim->call<protocol::ReleaseContents>(
                              protocol::ReleaseShowRequest{service.str(), version.str()},
                              Deadline::in(kRequestTimeout), cancel));
  if (!contents.files.empty()) return contents;
  std::string partial_line;
  const auto on_data = [&](const protocol::Frame& frame, ShimClient::Upload&) {
    partial_line += frame.payload;
    return protocol::takeFileLines(partial_line, contents.files);
  };
  CCTL_CHECK(host.shim->call<protocol::Empty>(
      protocol::ReleaseReadRequest{service.str(), version.str(), ""}, transferDeadline(), cancel,
      on_data));
  return contents;
}

}  // namespace cctl::ops
