#include "shim/forward/route.h"

#include <sys/socket.h>

#include <cerrno>

#include "shim/decide/shared_budget.h"
#include "shim/forward/tcp_options.h"

namespace cctl::shim {
namespace {

constexpr int kAcceptsPerTurn = 16;
constexpr Millis kAcceptPause{100};  // while the host has no descriptor or memory to spare

}  // namespace

void Route::update(const protocol::RouteMessage& message) {
  link_ = message.link;
  const bool has_new = balancer_.setReady(message.ready, message.silent);
  balancer_.setZones(message.zones);
  outage_.onEndpoints(balancer_.hasReady(), has_new, link_.wait, shared_.loop.now());
  resets_others_ = message.resets_others;
  is_stopped_ = message.stopped;
  while (is_stopped_ && !waiting_.empty()) waiting_.begin()->second.giveUp();
  for (auto& [id, dialer] : waiting_) dialer.onEndpointsChanged();
  if (!open_.empty()) checkTunnels();
}

void Route::listenOn(Fd socket) { setSocket(listener_, std::move(socket)); }

void Route::addEntrance(const ClientOrigin& origin, Fd socket) {
  entrances_.emplace_back().origin = origin;
  setSocket(entrances_.back(), std::move(socket));
}

void Route::removeEntrance(const ClientOrigin& origin) {
  for (Listener& entrance : entrances_)
    while (entrance.origin == origin && accept(entrance)) continue;
  entrances_.remove_if([&](const Listener& entrance) { return entrance.origin == origin; });
  if (!open_.empty()) checkSoon();
}

void Route::stopListening() {
  listenOn(Fd());
  entrances_.clear();
}

void Route::setSocket(Listener& listener, Fd socket) {
  listener.watch.reset();
  listener.pause.reset();
  listener.socket = std::move(socket);
  if (!listener.socket) return;
  // Accepted sockets inherit both. Keepalive finds a client that has closed its socket while the
  // server keeps its own direction open.
  sendWithoutDelay(listener.socket);
  keepAlive(listener.socket, kOrdinaryKeepalive);
  watchListener(listener);
}

void Route::watchListener(Listener& listener) {
  listener.watch = shared_.loop.watch(listener.socket.get(), EPOLLIN,
                                      [this, &listener](uint32_t) { accept(listener); });
}

bool Route::accept(Listener& listener) {
  for (int i = 0; i < kAcceptsPerTurn; ++i) {
    Fd client(::accept4(listener.socket.get(), nullptr, nullptr, SOCK_NONBLOCK | SOCK_CLOEXEC));
    if (!client) {
      if (errno == EAGAIN || errno == ECONNABORTED) return errno != EAGAIN;
      listener.watch.reset();
      listener.pause =
          shared_.loop.after(kAcceptPause, [this, &listener] { watchListener(listener); });
      return false;
    }
    if (uses_++ == 0 && shared_.on_use) shared_.on_use();
    if (is_stopped_ || waiting_.size() >= shared_.most_waiting || !hasRoom()) {
      turnAway(client);
      continue;
    }
    ++shared_.connections;
    const uint64_t id = next_id_++;
    const Millis left = outage_.onConnection(link_.wait, shared_.loop.now());
    waiting_.try_emplace(
        id, shared_.loop, balancer_, std::move(client), link_.waits_once ? left : link_.wait,
        [this, id, origin = listener.origin](Fd same, std::optional<Upstream> upstream) {
          onDialed(id, std::move(same), origin, std::move(upstream));
        });
  }
  return true;
}

void Route::onDialed(uint64_t id, Fd client, ClientOrigin origin,
                     std::optional<Upstream> upstream) {
  waiting_.erase(id);
  outage_.onDialed(upstream.has_value(), shared_.loop.now());
  if (!upstream) {
    --shared_.connections;
    return turnAway(client);
  }
  if (balancer_.hasZones()) {
    ++connected_;
    if (!balancer_.isInOwnZone(*upstream->backend)) ++crossed_;
  }
  open_.try_emplace(id, shared_.loop, shared_.scratch, std::move(client), std::move(origin),
                    std::move(*upstream), [this, id] { onTunnelEnd(id); });
  checkSoon();
}

void Route::onTunnelEnd(uint64_t id) {
  const auto tunnel = open_.find(id);
  if (tunnel->second.wasTurnedAway()) {
    tunnel->second.backend().penalize(shared_.loop.now());
    ++failed_;
  }
  --shared_.connections;
  open_.erase(tunnel);
}

bool Route::hasRoom() const {
  return !isBudgetTight(shared_.connections, shared_.most_connections) ||
         (shared_.shares_with && shared_.shares_with(link_.service));
}

void Route::turnAway(const Fd& client) {
  resetOnClose(client);
  ++failed_;
}

// Most connections end before their first check, and never pay for setting up keepalive.
void Route::checkSoon() {
  if (!check_.pending()) check_ = shared_.loop.after(kCheckEvery, [this] { checkTunnels(); });
}

void Route::checkTunnels() {
  for (auto tunnel = open_.begin(); tunnel != open_.end();) {
    const Tunnel::Health health = tunnel->second.check(resets_others_);
    if (health == Tunnel::Health::kSuspect) checkSoon();
    if (health != Tunnel::Health::kDead) {
      ++tunnel;
      continue;
    }
    --shared_.connections;
    tunnel = open_.erase(tunnel);
  }
}

protocol::LinkCounts Route::counts() const {
  return {link_.local_port,
          static_cast<int>(open_.size()),
          static_cast<int>(waiting_.size()),
          failed_,
          connected_,
          crossed_};
}

void Route::listConnections(const std::set<std::string>& to, size_t most,
                            std::vector<protocol::ForwardedConnection>& found) const {
  for (const auto& [id, tunnel] : open_) {
    if (to.empty() || found.size() >= most) return;
    if (auto ends = tunnel.ends(); to.contains(ends.peer)) found.push_back(std::move(ends));
  }
}

}  // namespace cctl::shim
