#include "shim/chain/pack_fetcher.h"

#include <sys/socket.h>
#include <unistd.h>

#include <cerrno>
#include <utility>

#include "base/file.h"
#include "shim/os/socket_address.h"

namespace cctl::shim {

PackFetcher::PackFetcher(EventLoop& loop, const ChainPack& pack, Callbacks callbacks)
    : loop_(loop), pack_(pack), callbacks_(std::move(callbacks)) {}

void PackFetcher::fetch(const protocol::ChainFetchRequest& request) {
  hop_.reset();
  state_ = {.hop = request.hop};
  if (!request.address.empty()) endOnError(connect(request));
}

protocol::ChainReport PackFetcher::report() const {
  protocol::ChainReport report = state_;
  report.offset = pack_.stored();
  return report;
}

Result<void> PackFetcher::connect(const protocol::ChainFetchRequest& request) {
  constexpr Millis kConnectTime{1'000};
  CCTL_TRY(const SocketAddress address, socketAddress(request.address, request.port));
  Fd socket(::socket(address.any.sa_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0));
  if (!socket ||
      (::connect(socket.get(), &address.any, sizeof address) != 0 && errno != EINPROGRESS))
    return failErrno(errno, "cannot connect");
  hop_.emplace(loop_, std::move(socket), RecordStream::End::kReceiver, pack_.secret,
               [this, is_first = true](uint32_t) mutable {
                 if (std::exchange(is_first, false)) giveUpIn(kChainHandshakeTime);
                 endOnError(receive());
               });
  giveUpIn(kConnectTime);
  return {};
}

Result<void> PackFetcher::receive() {
  const bool was_keyed = hop_->stream.isKeyed();
  content_.clear();
  CCTL_CHECK(hop_->receive(content_));
  if (!was_keyed && hop_->stream.isKeyed()) {
    offset_ = pack_.stored();
    hop_->stream.seal(encodeChainOffset(offset_));
  }
  CCTL_CHECK(hop_->flush());
  if (!hop_->stream.isProven()) return {};
  hop_->deadline.reset();
  if (!content_.empty()) CCTL_CHECK(append());
  if (offset_ == pack_.size) hop_.reset();
  if (!std::exchange(state_.is_connected, true) || !hop_) callbacks_.on_news();
  return {};
}

Result<void> PackFetcher::append() {
  if (content_.size() > pack_.size - offset_) return fail(Code::kCorrupt, "the pack is too long");
  // What an upload has written, and may have verified, must stay as it is.
  if (pack_.stored() != offset_) return fail(Code::kConflict, "an upload writes the same pack");
  ::lseek(pack_.file.get(), static_cast<off_t>(offset_), SEEK_SET);
  const Result<void> written = writeAll(pack_.file.get(), content_);
  state_.is_fatal = !written;
  CCTL_CHECK(written);
  offset_ += content_.size();
  callbacks_.on_growth();
  return {};
}

void PackFetcher::giveUpIn(Millis time) {
  hop_->deadline =
      loop_.after(time, [this] { endOnError(fail(Code::kTimeout, "no answer in time")); });
}

void PackFetcher::endOnError(const Result<void>& result) {
  if (result) return;
  hop_.reset();
  state_.problem = result.error().message;
  callbacks_.on_news();
}

}  // namespace cctl::shim
