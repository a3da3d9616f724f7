#include "shim/chain/hop.h"

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/random.h>
#include <sys/socket.h>
#include <sys/stat.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstdlib>
#include <utility>

#include "shim/forward/tcp_options.h"

namespace cctl::shim {
namespace {

// Without randomness, two connections could share their keys.
std::string freshChainNonce() {
  std::string nonce(kChainNonceSize, '\0');
  if (::getentropy(nonce.data(), nonce.size()) != 0) std::abort();
  return nonce;
}

}  // namespace

Hop::Hop(EventLoop& loop, Fd socket, RecordStream::End end, const ChainSecret& secret,
         EventLoop::OnEvents on_events)
    : stream(end, secret, freshChainNonce()),
      socket_(std::move(socket)),
      watch_(loop.watch(socket_.get(), EPOLLIN | EPOLLOUT, std::move(on_events))) {
  sendWithoutDelay(socket_);
  // What is queued for a peer that is replaced must not take the link from its successor.
  resetOnClose(socket_);
  constexpr int kMostUnsent = 128 << 10;
  ::setsockopt(socket_.get(), IPPROTO_TCP, TCP_NOTSENT_LOWAT, &kMostUnsent, sizeof kMostUnsent);
}

Result<void> Hop::receive(std::string& content) {
  std::array<char, 256U << 10U> bytes;  // NOLINT(cppcoreguidelines-pro-type-member-init)
  const ssize_t got = ::recv(socket_.get(), bytes.data(), bytes.size(), 0);
  if (got < 0 && errno == EAGAIN) return {};
  if (got < 0) return failErrno(errno, "the connection failed");
  if (got == 0) return fail(Code::kUnreachable, "the connection was closed");
  return stream.feed({bytes.data(), static_cast<size_t>(got)}, content);
}

Result<void> Hop::flush(bool has_more) {
  std::string& output = stream.output;
  const ssize_t put =
      output.empty() ? 0 : ::send(socket_.get(), output.data(), output.size(), MSG_NOSIGNAL);
  if (put < 0 && errno != EAGAIN) return failErrno(errno, "the connection failed");
  if (put > 0) output.erase(0, static_cast<size_t>(put));
  watch_.change(has_more || !output.empty() ? EPOLLIN | EPOLLOUT : EPOLLIN);
  return {};
}

uint64_t ChainPack::stored() const {
  struct stat info{};
  return ::fstat(file.get(), &info) == 0 ? std::min(static_cast<uint64_t>(info.st_size), size) : 0;
}

}  // namespace cctl::shim
