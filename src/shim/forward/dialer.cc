#include "shim/forward/dialer.h"

#include <algorithm>
#include <array>
#include <cerrno>

#include "shim/forward/tcp_options.h"
#include "shim/os/addresses.h"
#include "shim/os/socket_address.h"

namespace cctl::shim {
namespace {

DialOutcome outcomeOfErrno(int error) {
  return error == ECONNREFUSED || error == ECONNRESET ? DialOutcome::kRefused
                                                      : DialOutcome::kUnreachable;
}

// Servers trust connections from 127.0.0.1. Behind NAT, or with IPv6, the published address cannot
// be the source, and another of the host's is.
bool bindSource(const Fd& socket, const std::string& published) {
  const int on = 1;
  ::setsockopt(socket.get(), IPPROTO_IP, IP_BIND_ADDRESS_NO_PORT, &on, sizeof on);
  const auto binds = [&](const std::string& ip) {
    Result<SocketAddress> address = socketAddress(ip, 1);
    if (!address || address->any.sa_family != AF_INET) return false;
    address->v4.sin_port = 0;
    return ::bind(socket.get(), &address->any, sizeof *address) == 0;
  };
  return binds(published) || std::ranges::any_of(localAddresses(), binds);
}

}  // namespace

Dialer::Dialer(EventLoop& loop, Balancer& balancer, Fd client, Millis wait, Done done)
    : loop_(loop),
      balancer_(balancer),
      client_(std::move(client)),
      deadline_(loop.now() + wait),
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

void Dialer::onTimer() {
  const SteadyTime now = loop_.now();
  if (now >= deadline_) return finish(std::nullopt);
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
  Millis delay = std::chrono::ceil<Millis>(deadline_ - loop_.now());
  if (dialNext()) {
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
  Fd socket(::socket(address->any.sa_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0));
  if (!socket) return errno;
  if (const std::string& source = backend->address.source;
      !source.empty() && !bindSource(socket, source))
    return EADDRNOTAVAIL;
  sendWithoutDelay(socket);
  if (::connect(socket.get(), &address->any, sizeof *address) != 0 && errno != EINPROGRESS)
    return errno;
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
