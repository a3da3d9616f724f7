#include "serve/sessions/session_pool.h"

#include <algorithm>
#include <nlohmann/json.hpp>

#include "serve/core/login_pause.h"

namespace cctl::serve {
namespace {

constexpr Millis kFirstRedial{50};
constexpr Millis kLongestRedial{2'000};
constexpr Millis kExpectedBack{2'000};
constexpr Millis kExpectedAtStart{6'000};

// `noise` keeps the hosts of one outage from being dialed in step.
Millis redialDelay(int failures, size_t noise) {
  const Millis half = std::min(kLongestRedial, kFirstRedial * (1 << std::min(failures, 10))) / 2;
  return half + Millis(noise % static_cast<size_t>(half.count() + 1));
}

bool connectsTheSame(const Inventory& before, const Inventory& now, const HostName& name) {
  const Host* old_host = before.findHost(name);
  const Host* host = now.findHost(name);
  return old_host != nullptr && host != nullptr && before.root == now.root &&
         old_host->address == host->address && old_host->advertise == host->advertise &&
         old_host->ssh == host->ssh;
}

}  // namespace

void SessionPool::setInventory(std::shared_ptr<const Inventory> inventory) {
  const std::lock_guard lock(mutex_);
  for (auto slot = slots_.begin(); slot != slots_.end();) {
    if (connectsTheSame(*inventory_, *inventory, slot->first)) {
      ++slot;
      continue;
    }
    retire(std::move(slot->second.session), "the inventory changed");
    slot = slots_.erase(slot);
  }
  inventory_ = std::move(inventory);
  // The registry's members come first, because nothing can be decided without them.
  for (const auto* hosts : {&inventory_->registry_hosts, &inventory_->host_order})
    for (const HostName& host : *hosts) {
      const auto [slot, is_new] = slots_.try_emplace(host);
      if (!is_new) continue;
      slot->second.error = slot->second.error.context(host.str());
      slot->second.expected_until = runtime_.now() + kExpectedAtStart;
      dials_->post(host.str(), Millis(0), [this, host] { dial(host); });
    }
}

void SessionPool::dialSoon(const HostName& host, Slot& slot) {
  const size_t noise = std::hash<std::string>{}(fmt::format("{} {}", host, runtime_.now().count()));
  const Millis delay = redialDelay(slot.failures++, noise);
  dials_->post(host.str(), slot.refused_logins > 1 ? kLoginPause : delay,
               [this, host] { dial(host); });
}

void SessionPool::dial(const HostName& host) {
  std::unique_lock lock(mutex_);
  auto slot = slots_.find(host);
  if (slot == slots_.end() || slot->second.session) return;
  const uint64_t epoch = slot->second.epoch = ++serial_;
  const std::shared_ptr<const Inventory> inventory = inventory_;
  lock.unlock();
  auto connection = dialer_.dial(inventory, host, &closing_);
  if (!connection) {
    if (!closing_.cancelled()) listener_->onDialFailed(host, connection.error());
    return end(host, epoch, connection.error(), false);
  }
  const Session session = share(std::move(*connection));
  watch(host, epoch, *session);
  lock.lock();
  slot = slots_.find(host);
  if (slot == slots_.end() || slot->second.epoch != epoch) return;
  slot->second.session = session;
  lock.unlock();
  listener_->onOpen(session);
}

void SessionPool::watch(const HostName& host, uint64_t epoch, ops::HostConnection& connection) {
  const auto on_item = [this, host, epoch](std::string_view payload) -> Result<void> {
    CCTL_TRY(auto item, protocol::decodeReply<protocol::WatchItem>(payload));
    if (noteItem(host, epoch)) listener_->onItem(host, std::move(item));
    return {};
  };
  connection.shim->subscribe(
      protocol::WatchRequest{}, on_item,
      [this, host, epoch](const Error& why) { end(host, epoch, why, true); });
}

bool SessionPool::noteItem(const HostName& host, uint64_t epoch) {
  const std::lock_guard lock(mutex_);
  const auto slot = slots_.find(host);
  if (slot == slots_.end() || slot->second.epoch != epoch) return false;
  slot->second.failures = 0;
  return true;
}

void SessionPool::end(const HostName& host, uint64_t epoch, const Error& error, bool may_return) {
  const std::lock_guard lock(mutex_);
  const auto found = slots_.find(host);
  if (found == slots_.end() || found->second.epoch != epoch) return;
  Slot& slot = found->second;
  slot.epoch = ++serial_;
  slot.error = {Code::kUnreachable, error.message, error.cause};
  slot.refused_logins = error.cause == Cause::kSshLoginFailed ? slot.refused_logins + 1 : 0;
  const Millis now = runtime_.now();
  slot.expected_until =
      may_return ? now + kExpectedBack : std::min(slot.expected_until, now + kExpectedBack);
  retire(std::exchange(slot.session, nullptr), error.message);
  dialSoon(host, slot);
}

void SessionPool::drop(const HostName& host, const std::string& why) {
  std::unique_lock lock(mutex_);
  const auto slot = slots_.find(host);
  if (slot == slots_.end() || !slot->second.session) return;
  const uint64_t epoch = slot->second.epoch;
  slot->second.expected_until = {};
  lock.unlock();
  end(host, epoch, {Code::kUnreachable, fmt::format("{}: {}", host, why)}, false);
}

// Operations may still hold the session, so it is closed before it is released.
void SessionPool::retire(Session session, const std::string& why) {
  if (!session) return;
  closer_->post(std::to_string(++serial_), Millis(0),
                [session = std::move(session), why] { session->shim->close(why); });
}

Session SessionPool::share(std::unique_ptr<ops::HostConnection> connection) {
  return {connection.release(), [this](ops::HostConnection* released) {
            closer_->post(std::to_string(++serial_), Millis(0), [last = Session(released)] {});
          }};
}

Result<Session> SessionPool::lookUp(const HostName& host) const {
  const auto slot = slots_.find(host);
  if (slot == slots_.end())
    return fail(Code::kUnreachable, "{}: the master has no session to this host", host);
  if (!slot->second.session) return fail(slot->second.error);
  return slot->second.session;
}

Result<Session> SessionPool::find(const HostName& host) const {
  const std::lock_guard lock(mutex_);
  return lookUp(host);
}

Result<Session> SessionPool::await(const HostName& host) const {
  constexpr Millis kLookEvery{10};
  std::unique_lock lock(mutex_);
  for (;;) {
    const auto slot = slots_.find(host);
    if (slot == slots_.end()) break;
    const Session& session = slot->second.session;
    // A session that has failed is about to be ended by its watch.
    if (session ? !session->shim->failure() : runtime_.now() >= slot->second.expected_until) break;
    lock.unlock();
    const Result<void> slept = runtime_.clock->sleep(kLookEvery, &closing_);
    lock.lock();
    if (!slept) break;
  }
  return lookUp(host);
}

Result<std::unique_ptr<ops::HostConnection>> SessionPool::dialAgain(
    const HostName& host, const CancelToken* cancel) const {
  CCTL_CHECK(await(host));
  std::unique_lock lock(mutex_);
  CCTL_CHECK(lookUp(host));
  const std::shared_ptr<const Inventory> inventory = inventory_;
  lock.unlock();
  return dialer_.dial(inventory, host, cancel);
}

void SessionPool::pingAll() {
  std::vector<Session> sessions;
  {
    const std::lock_guard lock(mutex_);
    for (const auto& [host, slot] : slots_)
      if (slot.session) sessions.push_back(slot.session);
  }
  for (const Session& session : sessions)
    session->shim->send<protocol::Empty>(
        protocol::PingRequest{},
        [this, host = session->name](const Result<protocol::Empty>& reply) {
          if (reply) listener_->onHeard(host);
        });
}

void SessionPool::close() {
  closing_.cancel();
  dials_->stop();
  std::map<HostName, Slot> slots;
  {
    const std::lock_guard lock(mutex_);
    slots.swap(slots_);
  }
  for (const auto& [host, slot] : slots)
    if (slot.session) slot.session->shim->close("the master is stopping");
  closer_->stop();
}

std::shared_ptr<const Inventory> SessionPool::inventory() {
  const std::lock_guard lock(mutex_);
  return inventory_;
}

}  // namespace cctl::serve
