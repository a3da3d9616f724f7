#include "shim/chain/pack_server.h"

#include <sys/socket.h>

#include <algorithm>
#include <chrono>
#include <iterator>
#include <utility>

#include "protocol/pack.h"

namespace cctl::shim {
namespace {

constexpr size_t kMostHandshakes = 128;
constexpr uint64_t kSealedAtOnce = 8 * kChainRecordSize;
constexpr Millis kLookAtPackEvery{10};

}  // namespace

PackServer::PackServer(EventLoop& loop, const ChainPack& pack, Fd listener, uint64_t rate)
    : loop_(loop),
      pack_(pack),
      listener_(std::move(listener)),
      rate_(rate),
      watch_(loop.watch(listener_.get(), EPOLLIN, [this](uint32_t) { accept(); })) {}

void PackServer::accept() {
  Fd socket(::accept4(listener_.get(), nullptr, nullptr, SOCK_NONBLOCK | SOCK_CLOEXEC));
  if (!socket) return;
  if (hops_.size() > kMostHandshakes)
    hops_.erase(hops_.begin()->first == peer_ ? std::next(hops_.begin()) : hops_.begin());
  const uint64_t id = ++arrivals_;
  hops_[id] = std::make_unique<Hop>(loop_, std::move(socket), RecordStream::End::kSender,
                                    pack_.secret, [this, id](uint32_t) { onEvents(id); });
  hops_[id]->deadline = loop_.after(kChainHandshakeTime, [this, id] { hops_.erase(id); });
}

void PackServer::onEvents(uint64_t id) {
  Hop& hop = *hops_.at(id);
  std::string offset;
  if (!hop.receive(offset) || !hop.flush() || decodeBigEndian(offset) > pack_.size) {
    hops_.erase(id);
    return;
  }
  if (!offset.empty()) {
    hops_.erase(std::exchange(peer_, id));
    offset_ = decodeBigEndian(offset);
    hop.deadline.reset();
    hop.stream.seal({});  // shows the peer that it is connected, even if no byte is due yet
  }
  if (id == peer_) sendMore();
}

void PackServer::sendMore() {
  if (const auto peer = hops_.find(peer_); peer != hops_.end() && !sendToPeer(*peer->second))
    hops_.erase(peer);
}

Result<void> PackServer::sendToPeer(Hop& peer) {
  const uint64_t stored = pack_.stored();
  const auto is_due = [&] { return offset_ < stored && busy_until_ <= loop_.now(); };
  if (peer.stream.output.empty() && is_due()) {
    const uint64_t most =
        rate_ == 0 ? kSealedAtOnce : std::clamp<uint64_t>(rate_ / 16, 1, kSealedAtOnce);
    CCTL_CHECK(
        protocol::readRange(pack_.file.get(), offset_, std::min(stored - offset_, most), buffer_));
    peer.stream.seal(buffer_);
    offset_ += buffer_.size();
    // The wait for the next look counts as sending time.
    if (rate_ != 0)
      busy_until_ = std::max(busy_until_, loop_.now() - 2 * kLookAtPackEvery) +
                    std::chrono::microseconds(buffer_.size() * 1'000'000 / rate_);
  }
  if (offset_ < pack_.size && !next_look_.pending())
    next_look_ = loop_.after(kLookAtPackEvery, [this] { sendMore(); });
  return peer.flush(is_due());
}

}  // namespace cctl::shim
