#include "shim/forward/tunnel.h"

#include <sys/socket.h>

#include <cerrno>

#include "shim/forward/tcp_options.h"
#include "shim/os/socket_address.h"

namespace cctl::shim {
namespace {

constexpr int kCopiesPerTurn = 4;  // then other connections have their turn
constexpr Millis kFailsFastWithin{5'000};

}  // namespace

Tunnel::Tunnel(EventLoop& loop, std::span<char> scratch, Fd client, ClientOrigin origin,
               Upstream upstream, std::function<void()> on_end)
    : loop_(loop),
      scratch_(scratch),
      client_{std::move(client)},
      origin_(std::move(origin)),
      server_{std::move(upstream.socket)},
      backend_(std::move(upstream.backend)),
      on_end_(std::move(on_end)) {
  resetBoth();  // in case this process is killed
  watch(client_);
  watch(server_);
  if (!client_.watch || !server_.watch) resume_ = loop_.after(Millis(0), [this] { abort(); });
}

void Tunnel::watch(Side& side) {
  side.watch = loop_.watch(side.socket.get(), EPOLLIN | EPOLLPRI | EPOLLOUT | EPOLLRDHUP | EPOLLET,
                           [this, &side](uint32_t events) { onEvents(side, events); });
}

void Tunnel::onEvents(Side& side, uint32_t events) {
  if ((events & (EPOLLERR | EPOLLRDHUP | EPOLLHUP)) != 0) noteEnd(side);
  if ((events & EPOLLERR) != 0) return abort();
  if ((events & EPOLLPRI) != 0) side.has_urgent = true;
  if ((events & (EPOLLRDHUP | EPOLLHUP)) != 0) side.has_fin = true;
  if ((events & ~uint32_t{EPOLLOUT}) != 0) side.readable = true;
  if ((events & EPOLLOUT) != 0) side.writable = true;
  pump();
}

void Tunnel::noteEnd(const Side& side) {
  if (!std::exchange(is_ending_, true))
    is_servers_end_ = &side == &server_ && loop_.now() < began_ + kFailsFastWithin;
}

void Tunnel::pump() {
  if (!copy(client_, server_) || !copy(server_, client_)) return abort();
  if (client_.ended && server_.ended) return end();
  // The network of an ended container sends no reset, so a server that keeps writing would hang.
  if (client_.ended && isClientGone()) {
    resetOnClose(client_.socket);
    return end();
  }
  if ((client_.readable && !client_.ended && server_.writable) ||
      (server_.readable && !server_.ended && client_.writable))
    resume_ = loop_.after(Millis(0), [this] { pump(); });
}

// Passes on what either side sent before the failure, such as an error message, and resets both.
void Tunnel::abort() {
  aborted_ = true;
  client_.readable = server_.readable = true;
  copy(server_, client_);
  copy(client_, server_);
  sendWithoutDelay(client_.socket);  // flushes what waits for a FIN
  sendWithoutDelay(server_.socket);
  resetBoth();
  end();
}

// False if either socket has failed.
bool Tunnel::copy(Side& from, Side& to) {
  for (int i = 0; i < kCopiesPerTurn && from.readable && !from.ended && to.writable; ++i) {
    const ssize_t got = ::recv(from.socket.get(), scratch_.data(), scratch_.size(), MSG_PEEK);
    if (got < 0) {
      from.readable = false;
      if (errno == EAGAIN) return true;
      noteEnd(from);
      return false;
    }
    if (got == 0) {
      noteEnd(from);
      from.ended = true;
      deliverOnClose(to.socket);
      // A failed socket also reads as ended, once its error has been reported.
      return aborted_ || to.ended || ::shutdown(to.socket.get(), SHUT_WR) == 0;
    }
    from.has_sent = true;
    const auto size = static_cast<size_t>(got);
    const int more = from.has_fin ? MSG_MORE : 0;  // the FIN joins the last segment
    const ssize_t put = ::send(to.socket.get(), scratch_.data(), size, MSG_NOSIGNAL | more);
    to.writable = put == got;
    if (put < 0 && errno == EAGAIN) return true;
    if (put < 0) {
      noteEnd(to);
      return false;
    }
    if (::recv(from.socket.get(), scratch_.data(), static_cast<size_t>(put), MSG_TRUNC) != put)
      return false;
    // A read also stops before a FIN and before urgent data, and no event announces the rest.
    from.readable = put < got || size == scratch_.size() || from.has_fin || from.has_urgent;
  }
  return true;
}

Tunnel::Health Tunnel::check(bool needs_ready) {
  if (isClientGone()) resume_ = loop_.after(Millis(0), [this] { pump(); });
  const bool is_served = backend_->ready && !backend_->is_host_down;
  if (std::exchange(was_served_, is_served) != is_served)
    keepAlive(server_.socket, is_served ? kOrdinaryKeepalive : kUrgentKeepalive);
  if (is_served) return Health::kServed;
  if ((backend_->ready || !needs_ready) && !peerIgnoresData(server_.socket))
    return Health::kSuspect;
  resetBoth();
  return Health::kDead;
}

protocol::ForwardedConnection Tunnel::ends() const {
  return {peerEndOf(client_.socket.get()), localEndOf(client_.socket.get()),
          localEndOf(server_.socket.get()), peerEndOf(server_.socket.get()),
          origin_ ? origin_->runner : 0};
}

// A FIN would make a truncated stream look complete.
void Tunnel::resetBoth() const {
  resetOnClose(client_.socket);
  resetOnClose(server_.socket);
}

void Tunnel::end() { std::exchange(on_end_, {})(); }

}  // namespace cctl::shim
