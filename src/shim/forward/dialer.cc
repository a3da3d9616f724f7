#include "shim/forward/dialer.h"

#include <algorithm>
#include <array>
#include <cerrno>
#include <charconv>

#include "base/file.h"
#include "base/split.h"
#include "shim/forward/tcp_options.h"
#include "shim/os/addresses.h"
#include "shim/os/socket_address.h"

namespace cctl::shim {
namespace {

constexpr int kMostBoundPorts = 16;

DialOutcome outcomeOfErrno(int error) {
  return error == ECONNREFUSED || error == ECONNRESET ? DialOutcome::kRefused
                                                      : DialOutcome::kUnreachable;
}

bool bindTo(const Fd& socket, SocketAddress source, uint16_t port) {
  const int on = 1;
  ::setsockopt(socket.get(), IPPROTO_IP, IP_BIND_ADDRESS_NO_PORT, &on, sizeof on);
  (source.any.sa_family == AF_INET ? source.v4.sin_port : source.v6.sin6_port) = htons(port);
  return ::bind(socket.get(), &source.any, sizeof source) == 0;
}

// Servers trust connections from 127.0.0.1. Behind NAT, or with IPv6, the published address cannot
// be the source, and another of the host's is.
bool bindPublished(const Fd& socket, const std::string& published, uint16_t port) {
  const auto binds = [&](const std::string& ip) {
    const Result<SocketAddress> address = socketAddress(ip, 1);
    return address && address->any.sa_family == AF_INET && bindTo(socket, *address, port);
  };
  return binds(published) || (errno != EADDRINUSE && std::ranges::any_of(localAddresses(), binds));
}

bool bindClient(const Fd& socket, const Fd& client, uint16_t port) {
  SocketAddress peer{};
  socklen_t size = sizeof peer;
  if (::getpeername(client.get(), &peer.any, &size) != 0) return false;
  // A public IPv6 client must not pass a rule for private addresses. This is the dummy address of
  // RFC 7600.
  if (peer.any.sa_family == AF_INET6 && peer.v6.sin6_addr.s6_addr[0] >> 5 == 1)
    peer = socketAddress("192.0.0.8", 1).value_or(peer);
  return peer.any.sa_family == AF_INET && ntohl(peer.v4.sin_addr.s_addr) >> 24 != IN_LOOPBACKNET &&
         bindTo(socket, peer, port);
}

// With port 0, the kernel chooses one when the socket connects. Returns errno.
int connectFrom(const Fd& socket, const std::string& source, const Fd& client, uint16_t port,
                const SocketAddress& to) {
  const int on = 1;
  ::setsockopt(socket.get(), SOL_SOCKET, SO_REUSEADDR, &on, sizeof on);
  SocketAddress any{};
  any.any.sa_family = to.any.sa_family;
  const bool is_bound = source.empty() || source == kSourceOfClient
                            ? (!source.empty() && bindClient(socket, client, port)) || port == 0 ||
                                  bindTo(socket, any, port)
                            : bindPublished(socket, source, port);
  if (!is_bound) return EADDRNOTAVAIL;
  sendWithoutDelay(socket);
  return ::connect(socket.get(), &to.any, sizeof to) == 0 || errno == EINPROGRESS ? 0 : errno;
}

// Each of the host's local ports in turn.
uint16_t nextLocalPort() {
  static unsigned turn = 0;
  const std::string range = readFile("/proc/sys/net/ipv4/ip_local_port_range").value_or("");
  unsigned first = 32'768;
  unsigned last = 60'999;
  const std::vector<std::string_view> ends = splitAt(range, "\t");
  std::from_chars(ends.front().begin(), ends.front().end(), first);
  std::from_chars(ends.back().begin(), ends.back().end(), last);
  return static_cast<uint16_t>(first + turn++ % (std::max(first, last) - first + 1));
}

}  // namespace

Dialer::Dialer(EventLoop& loop, Balancer& balancer, Fd client, Millis wait, Done done)
    : loop_(loop),
      balancer_(balancer),
      client_(std::move(client)),
      began_(loop.now()),
      wait_(wait),
      done_(std::move(done)),
      round_(balancer.mark()) {
  advance();
}

void Dialer::onEndpointsChanged() {
  attempts_.remove_if([](const Attempt& attempt) { return !attempt.upstream.backend->ready; });
  round_ = balancer_.mark();
  pause_ = kFirstPause;
  advance();
}

SteadyTime Dialer::deadline() const {
  return began_ + (attempts_.empty() ? wait_ : std::max(wait_, kLeastAttempt));
}

void Dialer::onTimer() {
  const SteadyTime now = loop_.now();
  if (now >= deadline()) return finish(std::nullopt);
  if (!attempts_.empty() && !std::exchange(attempts_.back().silent, true))
    balancer_.record(*attempts_.back().upstream.backend, DialOutcome::kSilent, now);
  attempts_.remove_if([&](const Attempt& attempt) { return now >= attempt.began + kAttemptLife; });
  round_ = balancer_.mark();
  advance();
}

void Dialer::onAnswer(Attempts::iterator attempt, uint32_t events) {
  const bool accepted = (events & (EPOLLERR | EPOLLHUP)) == 0;
  balancer_.record(
      *attempt->upstream.backend,
      accepted ? DialOutcome::kAccepted : outcomeOfErrno(pendingError(attempt->upstream.socket)),
      loop_.now());
  attempt->watch.reset();
  if (accepted) return finish(std::move(attempt->upstream));
  attempts_.erase(attempt);
  advance();
}

// Starts the next attempt, unless the newest one still has time, and sets the timer.
void Dialer::advance() {
  if (!attempts_.empty() && !attempts_.back().silent) return;
  const bool is_dialing = dialNext();
  Millis delay = std::max(Millis(0), std::chrono::ceil<Millis>(deadline() - loop_.now()));
  if (is_dialing) {
    delay = std::min(delay, kSilentAfter);
  } else {
    if (balancer_.hasReady())
      delay = std::min(delay, std::exchange(pause_, std::min(2 * pause_, kLongestPause)));
    // Errors need no event mask. A client that has only sent its FIN may still await an answer.
    if (!client_watch_)
      client_watch_ = loop_.watch(client_.get(), 0, [this](uint32_t) { finish(std::nullopt); });
  }
  timer_ = loop_.after(delay, [this] { onTimer(); });
}

bool Dialer::dialNext() {
  std::array<const Backend*, kMostAttempts> dialing{};
  size_t count = 0;
  for (const Attempt& attempt : attempts_) dialing.at(count++) = &*attempt.upstream.backend;
  while (auto backend = balancer_.pick(round_, {dialing.data(), count}, loop_.now())) {
    if (const int error = dial(*backend); error != 0) {
      balancer_.record(**backend, outcomeOfErrno(error), loop_.now());
      continue;
    }
    if (attempts_.size() > kMostAttempts) attempts_.pop_front();
    return true;
  }
  return false;
}

// Adds an attempt, which takes `backend`, or returns errno.
int Dialer::dial(BackendUse& backend) {
  const auto address = socketAddress(backend->address.ip, backend->address.port);
  if (!address) return EINVAL;
  // The kernel chooses no port that is in TIME_WAIT, which limits a host to 470 connections a
  // second to one endpoint. It does reuse one that was bound.
  Fd socket;
  int error = EADDRNOTAVAIL;
  for (int tries = 0; error == EADDRNOTAVAIL && tries <= kMostBoundPorts; ++tries) {
    socket = Fd(::socket(address->any.sa_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0));
    if (!socket) return errno;
    error = connectFrom(socket, backend->address.source, client_,
                        tries == 0 ? uint16_t{0} : nextLocalPort(), *address);
  }
  if (error != 0) return error;
  const auto attempt = attempts_.insert(
      attempts_.end(), Attempt{{std::move(socket), std::move(backend)}, loop_.now()});
  attempt->watch = loop_.watch(attempt->upstream.socket.get(), EPOLLOUT,
                               [this, attempt](uint32_t events) { onAnswer(attempt, events); });
  return 0;
}

void Dialer::finish(std::optional<Upstream> upstream) {
  client_watch_.reset();
  timer_.reset();
  attempts_.clear();
  std::exchange(done_, {})(std::move(client_), std::move(upstream));
}

}  // namespace cctl::shim
