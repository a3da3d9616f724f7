#include "ops/artifacts/upload.h"

#include <algorithm>
#include <random>

#include "ops/artifacts/throttle.h"
#include "protocol/pack.h"
#include "protocol/releases.h"
#include "protocol/staging.h"

namespace cctl::ops {
namespace {

constexpr uint64_t kFastLinkRate = 100'000'000 / 8;  // bytes per second
constexpr uint64_t kSmallestCompressedPush = 512u << 10;
constexpr size_t kHostsThatShareAPack = 8;
constexpr size_t kLinkTestFrame = 16u << 10;
constexpr size_t kLinkTestNoise = 64u << 10;  // longer than the window of SSH's compression
constexpr uint64_t kUploadChunk = 128u << 10;
constexpr uint64_t kStreamQueue = 4u << 20;     // what a stream queues before a write blocks
constexpr uint64_t kQueuedInTotal = 16u << 20;  // for all hosts

// Bytes per second, within --bwlimit.
Result<uint64_t> rateOfLink(HostConnection& host, uint64_t bytes, const CancelToken* cancel) {
  const uint64_t limit = uploadThrottle().rate() == 0 ? UINT64_MAX : uploadThrottle().rate();
  if (limit < kFastLinkRate) return limit;
  CCTL_TRY(uint64_t rate, measureLink(host, 192u << 10, cancel));
  // So short a test is disturbed by TCP's slow start and by scheduling.
  if (rate < kFastLinkRate && rate >= kFastLinkRate / 3) {
    CCTL_TRY(rate, measureLink(host, std::min<size_t>(bytes / 4, 1u << 20), cancel));
  }
  return std::min(rate, limit);
}

}  // namespace

// The data is random, because SSH may compress.
Result<uint64_t> measureLink(HostConnection& host, size_t bytes, const CancelToken* cancel) {
  static const std::string kNoise = [] {
    std::minstd_rand random;
    std::string noise(kLinkTestNoise, '\0');
    for (char& byte : noise) byte = static_cast<char>(random());
    return noise;
  }();
  const auto on_item = [&](const protocol::Frame&, ShimClient::Upload& upload) -> Result<void> {
    for (size_t sent = 0; sent < bytes; sent += kLinkTestFrame)
      CCTL_CHECK(
          upload.data(std::string_view(kNoise).substr(sent % kNoise.size(), kLinkTestFrame)));
    return upload.end();
  };
  CCTL_TRY(const auto reply, host.shim->call<protocol::LinkTestReply>(
                                 protocol::LinkTestRequest{}, transferDeadline(), cancel, on_item));
  return reply.bytes * 1'000'000 / std::max<uint64_t>(reply.micros, 1);
}

Deadline transferDeadline() {
  return Deadline::in(std::chrono::hours(uploadThrottle().rate() == 0 ? 1 : 48));
}

Result<bool> isWorthCompressing(HostConnection& host, uint64_t bytes, Receivers hosts,
                                const CancelToken* cancel) {
  if (bytes < kSmallestCompressedPush) return false;
  if (hosts.all >= kHostsThatShareAPack) return true;
  if (const uint64_t limit = uploadThrottle().rate();
      limit != 0 && limit / hosts.at_once < kFastLinkRate)
    return true;
  CCTL_TRY(const uint64_t rate, rateOfLink(host, bytes, cancel));
  return rate < kFastLinkRate;
}

Result<std::optional<PackEffort>> chooseEffortForChain(HostConnection& first, uint64_t bytes,
                                                       ChainReceivers chain,
                                                       const CancelToken* cancel) {
  constexpr uint64_t kSmallestFastPack = 4u << 20;  // less takes no time at any effort
  if (bytes < kSmallestCompressedPush && !chain.needs_pack) return std::nullopt;
  const bool packs = chain.needs_pack || chain.hosts >= kHostsThatShareAPack;
  const bool may_hurry = bytes >= kSmallestFastPack && !chain.crosses_zones;
  if (packs && !may_hurry) return PackEffort::kSmall;
  CCTL_TRY(const uint64_t rate, rateOfLink(first, bytes, cancel));
  if (!packs && rate / chain.hosts >= kFastLinkRate) return std::nullopt;
  return may_hurry && rate >= kFastLinkRate ? PackEffort::kFast : PackEffort::kSmall;
}

Sender::Sender(const Operation& operation, HostConnection& host, ShimClient::Upload& upload,
               size_t at_once, uint64_t total)
    : operation_(operation),
      host_(host),
      upload_(upload),
      window_(std::max(kQueuedInTotal / at_once, kUploadChunk)),
      total_(total) {}

Result<void> Sender::send(int fd, uint64_t offset, uint64_t size) {
  const uint64_t limit = uploadThrottle().rate();
  const uint64_t chunk =
      limit == 0 ? kUploadChunk : std::clamp<uint64_t>(limit / 16, 1024, kUploadChunk);
  for (const uint64_t end = offset + size; offset < end; offset += buffer_.size()) {
    CCTL_CHECK(protocol::readRange(fd, offset, std::min(chunk, end - offset), buffer_));
    CCTL_CHECK(waitForTurn(buffer_.size()));
    CCTL_CHECK(upload_.data(buffer_));
    sent_ += buffer_.size();
    operation_.events.onTransfer(host_.name.str(), sent_, total_);
  }
  return {};
}

Result<void> Sender::waitForTurn(uint64_t bytes) {
  Runtime& runtime = operation_.runtime();
  if (const Millis wait = uploadThrottle().reserve(bytes, runtime.steady()); wait > Millis(0))
    CCTL_CHECK(runtime.sleep(wait, operation_.cancel));
  queued_ += bytes;
  if (window_ >= kStreamQueue || queued_ <= window_) return {};
  // A shim handles frames in order, so the reply to any request shows that the queue is empty.
  // This one lists nothing, and every version of the shim knows it.
  queued_ = bytes;
  CCTL_CHECK(host_.shim->call<protocol::Empty>(protocol::ReleasesRequest{"-"}, transferDeadline(),
                                               operation_.cancel));
  return {};
}

}  // namespace cctl::ops
