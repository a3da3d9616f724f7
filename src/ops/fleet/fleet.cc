#include "ops/fleet/fleet.h"

#include <algorithm>
#include <nlohmann/json.hpp>

#include "base/build.h"
#include "base/version.h"
#include "model/core/host_paths.h"
#include "ops/fleet/absent_shim.h"
#include "ops/fleet/address_to_publish.h"
#include "ops/fleet/connect_errors.h"
#include "ops/fleet/kept_sessions.h"
#include "ops/fleet/other_cluster.h"
#include "ops/fleet/silent_shim.h"
#include "transport/bootstrap.h"

namespace cctl::ops {
namespace {

constexpr Millis kHelloTimeout{10'000};
// The connect time-out holds for each host alone, not for the time until it is its turn at a jump
// host, nor for whoever types a passphrase there. An end all the same: jump hosts that are reached
// through each other would wait for ever.
constexpr Millis kWayTimeout{600'000};
constexpr Millis kLook{200};  // between looks at who is late
// For a shim that was killed to be back, and before one that was not is looked for again.
constexpr int kRevivals = 10;
constexpr Millis kBetweenRevivals{200}, kRestOfLost{10'000};

bool needsHome(const std::string& root) { return !root.empty() && root[0] == '~'; }

}  // namespace

Result<std::unique_ptr<Fleet>> Fleet::create(const Inventory& inventory, FleetOptions options,
                                             EventSink& events, const CancelToken* cancel) {
  std::unique_ptr<Fleet> fleet(new Fleet(inventory, std::move(options), events, cancel));
  const FleetOptions& own = fleet->options_;
  CCTL_TRY(fleet->context_, own.kept ? own.kept->context() : ssh::SshContext::create(own.policy));
  return fleet;
}

Fleet::Fleet(const Inventory& inventory, FleetOptions options, EventSink& events,
             const CancelToken* cancel)
    : inventory_(inventory),
      options_(std::move(options)),
      events_(events),
      cancel_(cancel),
      ending_(cancel) {}

Fleet::~Fleet() {
  {
    const std::lock_guard lock(mutex_);
    stopping_ = true;
  }
  ending_.cancel();
  closing_.cancel();
  changed_.notify_all();
  for (std::thread& worker : workers_) worker.join();
  for (const auto& [name, slot] : slots_)
    for (const OnReady& call : slot.on_ready)
      call(fail(Code::kCancelled, "{}: not connected to any more", name));
}

void Fleet::begin(const std::vector<HostName>& hosts, Need need) {
  std::unique_lock lock(mutex_);
  for (const HostName& host : hosts) {
    const auto [slot, fresh] = slots_.try_emplace(host);
    if (!fresh && slot->second.need < need) raise(lock, host, need);
    if (!fresh) continue;
    slot->second.need = std::max(need, on_demand_.value_or(need));
    slot->second.serves_rollback = on_demand_ && ending_.cancelled() && isAnyWatched();
    queue_.push_back(host);
  }
  const size_t busy = workers_.size() - idle_;
  const size_t needed = std::min(options_.forks, busy + queue_.size());
  while (workers_.size() < needed) workers_.emplace_back([this] { work(); });
  changed_.notify_all();
}

bool Fleet::beginOnDemand(Need need) {
  const std::lock_guard lock(mutex_);
  return !std::exchange(on_demand_, std::max(need, on_demand_.value_or(need)));
}

std::vector<HostName> Fleet::inUse() const {
  std::vector<HostName> hosts = inventory_.host_order;
  const std::lock_guard lock(mutex_);
  std::erase_if(hosts, [&](const HostName& host) { return on_demand_ && !slots_.contains(host); });
  return hosts;
}

// Whether what a lesser need has brought serves this one as well.
bool Fleet::isEnough(const Slot& slot, Need need) const {
  if (slot.error || need == Need::kSession) return !slot.error;
  if (!slot.connection->shim) return false;
  return need != Need::kPlaced || options_.dry_run || !isOlderShim(slot.connection->hello);
}

void Fleet::raise(std::unique_lock<std::mutex>& lock, const HostName& host, Need need) {
  Slot& slot = slots_[host];
  // The registry's own connections need only a shim, and must not wait for the registry here.
  while (!changed_.wait_for(lock, kLook, [&] { return slot.done || known_down_.contains(host); }))
    if (need > Need::kShim) findKnownDownOnce(lock);
  if (known_down_.contains(host)) return;
  // One that gave no answer a moment ago is not waited for again.
  const bool is_away =
      slot.error && !slot.connection->link && slot.begun &&
      std::chrono::steady_clock::now() < *slot.begun + slot.connection->took + kRestOfLost;
  const bool enough = is_away || isEnough(slot, need);
  slot.need = need;
  if (enough || (slot.error && slot.error->code == Code::kCancelled)) return;
  slot.done = slot.late_told = false;
  slot.error.reset();
  slot.begun.reset();
  replaced_.push_back(std::exchange(slot.connection, std::make_unique<HostConnection>()));
  if (const auto& link = replaced_.back()->link; link && !link->failure())
    slot.connection->link = link;
  queue_.push_back(host);
}

void Fleet::work() {
  std::unique_lock lock(mutex_);
  for (;;) {
    ++idle_;
    changed_.wait(lock, [this] { return stopping_ || !queue_.empty(); });
    --idle_;
    if (stopping_) return;
    const HostName name = queue_.front();
    queue_.pop_front();
    Slot& slot = slots_[name];
    slot.begun = std::chrono::steady_clock::now();
    lock.unlock();
    connectOne(name, slot);
    lock.lock();
    slot.done = true;
    const std::vector<OnReady> on_ready = std::exchange(slot.on_ready, {});
    const Result<HostConnection*> result = resultOf(slot);
    changed_.notify_all();
    lock.unlock();
    for (const OnReady& call : on_ready) call(result);
    lock.lock();
  }
}

void Fleet::connectOne(const HostName& name, Slot& slot) {
  const auto before = std::chrono::steady_clock::now();
  slot.connection->name = name;
  const Host* host = inventory_.findHost(name);
  if (options_.kept) options_.kept->lend(*slot.connection, &ending_);
  const Result<void> outcome =
      host ? connect(*host, slot, slot.serves_rollback ? &closing_ : &ending_)
           : Result<void>(fail(Code::kBadInput, "{}: not a host of this inventory", name));
  if (!outcome) slot.error = outcome.error();
  if (options_.kept) options_.kept->keep(*slot.connection);
  slot.connection->took =
      std::chrono::duration_cast<Millis>(std::chrono::steady_clock::now() - before);
}

Result<std::unique_ptr<ssh::HostLink>> Fleet::openLink(const Host& host,
                                                       const CancelToken* cancel) {
  ssh::SshTarget target = targetOf(host);
  // An installed master is on the hosts' private network.
  if (!inventory_.bundle.empty()) target.other_address = host.advertise.value_or("");
  auto link = ssh::HostLink::connect(target, context_, Deadline::in(kWayTimeout), cancel);
  if (!link) return fail(asUnreachable(link.error()));
  return link;
}

Result<void> Fleet::connect(const Host& host, Slot& slot, const CancelToken* cancel) {
  if (!slot.connection->link) {
    CCTL_TRY(slot.connection->link, openLink(host, cancel));
  }
  slot.connection->root = inventory_.root;
  if (slot.need == Need::kSession) return {};
  return connectShim(host, slot, cancel);
}

Result<std::unique_ptr<HostConnection>> Fleet::connectAgain(const HostName& host,
                                                            const CancelToken* cancel, Need need) {
  Slot slot;
  slot.need = need;
  slot.connection->name = host;
  const Result<void> connected = connect(*inventory_.findHost(host), slot, cancel);
  if (connected) return std::move(slot.connection);
  Error error = connected.error();
  const auto& link = slot.connection->link;
  if (link && !link->failure() && error.cause == Cause::kUnspecified)
    error.cause = Cause::kShimUnusable;
  return fail(std::move(error));
}

Need Fleet::needOf(const HostName& host) {
  const std::lock_guard lock(mutex_);
  const auto slot = slots_.find(host);
  return slot == slots_.end() ? Need::kShim : slot->second.need;
}

bool Fleet::noteLost(const std::vector<HostConnection*>& hosts) {
  const std::lock_guard lock(mutex_);
  bool any = false;
  for (const HostConnection* host : hosts) {
    const std::optional<Error> failure = host->link->failure();
    if (!failure) continue;
    slots_.at(host->name).error = asUnreachable(failure->context(host->name.str()));
    any = true;
  }
  return any;
}

// Another shim must say that the cluster runs this release. Its answer may still be on the way.
bool Fleet::mayUpgradeRelease() const {
  constexpr Millis kPatience{2'000};
  constexpr Millis kPollEvery{10};
  for (const Deadline deadline = Deadline::in(kPatience);;
       std::this_thread::sleep_for(kPollEvery)) {
    if (options_.upgrades_cluster || is_cluster_current_) return true;
    if (deadline.passed()) return false;
  }
}

Result<void> Fleet::connectShim(const Host& host, Slot& slot, const CancelToken* cancel) {
  HostConnection& connection = *slot.connection;
  // A forced command knows the root itself, and allows no probe.
  const bool is_forced = options_.policy.forced_relay;
  if (needsHome(connection.root) && !is_forced) {
    CCTL_TRY(const ssh::HostProbe probe,
             ssh::probeHost(*connection.link, connection.root,
                            connection.linkInfo().sessionDeadline(kHelloTimeout), cancel));
    connection.root = probe.root;
  }
  Result<void> opened = fail(Code::kNotFound, "not asked");
  if (!options_.force_bootstrap || options_.dry_run) opened = openShim(connection, cancel);
  if (!opened && opened.error().code == Code::kRefused && !connection.hello.cluster.empty())
    return opened;
  const bool rests =
      !opened && opened.error().code == Code::kNotFound && !hasNoShim(opened.error());
  bool may_place =
      !options_.dry_run && (slot.need == Need::kPlaced || (slot.need == Need::kStarted && rests));
  if (opened && connection.hello.cluster_release == kVersion) is_cluster_current_ = true;
  if (opened && may_place && isOlderRelease(connection.hello.version, kVersion))
    may_place = mayUpgradeRelease();
  if (!opened && options_.dry_run && opened.error().code == Code::kNotFound)
    return standIn(host, connection, opened.error());
  if (opened && may_place && isOlderShim(connection.hello)) opened = fail(Code::kNotFound, "older");
  if (opened && may_place && confirms_machines_ && connection.hello.is_new_machine)
    opened = fail(Code::kNotFound, "another machine");
  if (opened && may_place && !connection.hello.link_problem.empty())
    opened = mend(host, connection, cancel);
  else if (!opened && may_place) {
    CCTL_CHECK(place(host, connection));
    opened = openShim(connection, cancel);
  }
  CCTL_CHECK(opened);
  if (is_forced) connection.root = connection.hello.root;
  CCTL_TRY(connection.published_address, addressToPublish(host, connection, cancel));
  return {};
}

// What would start its shim again. It serves all the same when that cannot be mended.
Result<void> Fleet::mend(const Host& host, HostConnection& connection, const CancelToken* cancel) {
  connection.mended = connection.hello.link_problem;
  const Result<void> placed = place(host, connection);
  if (placed || connection.link->failure()) CCTL_CHECK(openShim(connection, cancel));
  if (placed && connection.hello.link_problem.empty()) {
    events_.step(host.name.str(), "repaired: " + connection.mended);
    return {};
  }
  events_.warning(host.name.str(),
                  fmt::format("{}, and cannot be restored{}", std::exchange(connection.mended, {}),
                              placed ? "" : ": " + placed.error().message));
  return {};
}

// One that runs and does not answer is no new one.
Result<void> Fleet::standIn(const Host& host, HostConnection& connection, const Error& none) {
  CCTL_TRY(const ssh::HostProbe probe,
           ssh::probeHost(*connection.link, inventory_.root,
                          connection.linkInfo().sessionDeadline(kHelloTimeout), cancel_));
  CCTL_CHECK(checkRootOwner(inventory_, host.name, probe.root, ownerOfRoot(probe)));
  connection.asleep = probe.asleep;
  if (probe.shim_info && !connection.asleep) return fail(none);
  fillInAbsentShim(inventory_.cluster, host, probe, connection);
  if (connection.asleep) {
    connection.hello.registry_problem = "its shim does not run, and would be started";
    events_.warning(host.name.str(),
                    fmt::format("the shim in {} does not run; its instances are unknown until it "
                                "is started, and are not listed below",
                                probe.root));
  } else {
    events_.step(host.name.str(),
                 fmt::format("there is no shim yet; it would be placed in {}", probe.root));
  }
  return {};
}

Result<std::unique_ptr<ShimClient>> Fleet::openOn(ssh::HostLink& link, const HostName& name,
                                                  const std::string& root,
                                                  const CancelToken* cancel,
                                                  protocol::HelloReply& hello) {
  auto stream = link.openControl(paths::controlSocket(root), ssh::relayCommand(root),
                                 link.info().sessionDeadline(kHelloTimeout), cancel);
  if (!stream) return fail(noShimError(name, root, stream.error()));
  auto shim = std::make_unique<ShimClient>(std::move(*stream), name.str());
  const Deadline deadline = link.info().sessionDeadline(kHelloTimeout);
  auto answer = shim->call<protocol::HelloReply>(
      protocol::HelloRequest{protocol::kProtocolVersion, kVersion}, deadline, cancel);
  // The relay is a command that begins before it is known whether there is anything to relay to. A
  // shim that is there and silent is something else.
  if (!answer && answer.error().code == Code::kUnreachable && !link.failure() && !deadline.passed())
    return fail(noShimError(name, root, answer.error()));
  if (!answer) return fail(answer.error());
  hello = std::move(*answer);
  shim->setVersion(hello.version);
  return shim;
}

Result<void> Fleet::openShim(HostConnection& connection, const CancelToken* cancel) {
  connection.shim.reset();
  const auto open = [&] {
    return openOn(*connection.link, connection.name, connection.root, cancel, connection.hello);
  };
  auto shim = open();
  // The next supervisor of one that was killed is there in a moment.
  if (!shim && shim.error().code == Code::kNotFound && !hasNoShim(shim.error())) {
    std::this_thread::sleep_for(kBetweenRevivals);
    shim = open();
  }
  if (!shim) return fail(shim.error());
  connection.ahead = connection.hello.now - SystemClock().wall();
  CCTL_CHECK(checkRootOwner(inventory_, connection.name, connection.root,
                            {connection.hello.cluster, connection.hello.host}));
  connection.shim = std::move(*shim);
  return {};
}

Result<std::unique_ptr<ShimClient>> Fleet::reopen(const HostConnection& connection,
                                                  std::unique_ptr<ssh::HostLink>& link,
                                                  const CancelToken* cancel) {
  ssh::HostLink* way = link ? link.get() : connection.link.get();
  if (way->failure()) {
    CCTL_TRY(link, openLink(*inventory_.findHost(connection.name), cancel));
    way = link.get();
  }
  protocol::HelloReply hello;
  return openOn(*way, connection.name, connection.root, cancel, hello);
}

bool Fleet::lacksRoot(const HostConnection& connection) const {
  return !connection.hello.version.empty() && connection.hello.uid != 0 &&
         inventory_.findHost(connection.name)->ssh.become == Become::kSudo;
}

Result<void> Fleet::makeRoot(HostConnection& connection) {
  CCTL_CHECK(place(*inventory_.findHost(connection.name), connection));
  CCTL_CHECK(openShim(connection, cancel_));
  if (!lacksRoot(connection)) return {};
  return fail(
      Code::kRefused,
      "{}: its shim still runs as {}; a clusterctl of its own build or newer can make it root",
      connection.name, connection.hello.user);
}

Result<void> Fleet::place(const Host& host, HostConnection& connection) {
  // An installer that is root makes the shim root, which restarts that host's proxy and master.
  static std::mutex turn;
  const auto my_turn =
      lacksRoot(connection) ? std::unique_lock(turn) : std::unique_lock<std::mutex>();
  const bool force =
      options_.force_bootstrap || !connection.mended.empty() || lacksRoot(connection);
  CCTL_TRY(const ssh::BootstrapResult result,
           installShim(inventory_, {options_.shim, options_.forks, force, confirms_machines_},
                       connection, cancel_));
  connection.root = result.probe.root;
  if (result.boot_hook_problem)
    events_.warning(host.name.str(), fmt::format("services will not start after a reboot: {}",
                                                 *result.boot_hook_problem));
  connection.placed = result.placed && connection.mended.empty();
  if (!connection.placed) return {};
  if (result.started)
    events_.step(host.name.str(), "its shim did not run, and was started");
  else if (!result.probe.asleep)  // else another was faster
    events_.step(host.name.str(),
                 fmt::format("shim {} placed in {}", options_.shim.version, result.probe.root));
  return {};
}

bool Fleet::isNews(const HostName& host) {
  const std::lock_guard lock(mutex_);
  return told_.insert(host).second;
}

// Of a slot that is done, which nobody changes any more.
Result<HostConnection*> Fleet::resultOf(Slot& slot) {
  if (slot.error) return fail(*slot.error);
  return slot.connection.get();
}

void Fleet::whenReady(const HostName& host, OnReady on_ready) {
  std::unique_lock lock(mutex_);
  const auto slot = slots_.find(host);
  if (const auto down = known_down_.find(host); down != known_down_.end()) {
    const Error error = down->second;
    lock.unlock();
    return on_ready(fail(error));
  }
  if (slot != slots_.end() && !slot->second.done) {
    slot->second.on_ready.push_back(std::move(on_ready));
    return;
  }
  Result<HostConnection*> result = fail(Code::kError, "{}: never asked for", host);
  if (slot != slots_.end()) result = resultOf(slot->second);
  lock.unlock();
  on_ready(result);
}

// What it looks after has gone on meanwhile, and so can orders.
void Fleet::reviveShim(std::unique_lock<std::mutex>& lock, const HostName& host) {
  Slot& slot = slots_.at(host);
  const HostConnection* const lost = slot.connection.get();
  const Need need = slot.need;
  const auto now = std::chrono::steady_clock::now();
  if (slot.error || !lost->shim || !lost->shim->failure() || lost->link->failure() ||
      now < slot.alone_until)
    return;
  lock.unlock();
  Result<std::unique_ptr<HostConnection>> again = connectAgain(host, nullptr);
  for (int i = 1; i < kRevivals && !again; ++i) {
    std::this_thread::sleep_for(kBetweenRevivals);
    again = connectAgain(host, nullptr);
  }
  // Nobody there starts it again, or not so soon.
  if (!again && need >= Need::kStarted) again = connectAgain(host, nullptr, need);
  lock.lock();
  if (!again)
    slot.alone_until = std::chrono::steady_clock::now() + kRestOfLost;
  else if (slot.connection.get() == lost)  // nobody else was faster
    replaced_.push_back(std::exchange(slot.connection, std::move(*again)));
}

std::map<HostName, Result<HostConnection*>> Fleet::awaitAll(const std::vector<HostName>& hosts) {
  std::unique_lock lock(mutex_);
  if (on_demand_ &&
      !std::ranges::all_of(hosts, [&](const HostName& host) { return slots_.contains(host); })) {
    lock.unlock();
    begin(hosts, Need::kSession);
    lock.lock();
  }
  const auto ready = [&] {
    for (const HostName& host : hosts)
      if (const auto slot = slots_.find(host);
          slot != slots_.end() && !slot->second.done && !known_down_.contains(host))
        return false;
    return true;
  };
  while (!changed_.wait_for(lock, kLook, ready)) {
    findKnownDownOnce(lock);
    tellLateOnes();
  }
  std::map<HostName, Result<HostConnection*>> results;
  for (const HostName& host : hosts) {
    if (const auto down = known_down_.find(host); down != known_down_.end()) {
      results.emplace(host, fail(down->second));
      continue;
    }
    if (slots_.contains(host)) reviveShim(lock, host);
    const auto found = slots_.find(host);
    results.emplace(host, found == slots_.end() ? fail(Code::kError, "{}: never asked for", host)
                                                : resultOf(found->second));
  }
  return results;
}

Result<HostConnection*> Fleet::awaitSession(const HostName& host) {
  Result<HostConnection*> whole = await(host);
  if (whole || whole.error().code == Code::kCancelled) return whole;
  const std::lock_guard lock(mutex_);
  const auto slot = slots_.find(host);
  if (slot == slots_.end() || !slot->second.done || known_down_.contains(host)) return whole;
  HostConnection* connection = slot->second.connection.get();
  if (!connection->link || connection->link->failure()) return whole;
  return connection;
}

void Fleet::skipKnownDown(std::function<std::map<HostName, Error>()> find) {
  const std::lock_guard lock(mutex_);
  find_known_down_ = std::move(find);
}

bool Fleet::isWatched() const {
  const std::lock_guard lock(mutex_);
  return isAnyWatched();
}

std::string Fleet::sshLogin() const {
  const std::lock_guard lock(mutex_);
  for (const HostName& host : inventory_.host_order)
    if (const auto slot = slots_.find(host);
        slot != slots_.end() && slot->second.done && slot->second.connection->link)
      return slot->second.connection->linkInfo().user;
  return "";
}

void Fleet::abandonIfSilent(const HostName& host, const Error& why) {
  std::unique_lock lock(mutex_);
  const auto slot = slots_.find(host);
  if (slot == slots_.end() || !slot->second.done || known_down_.contains(host)) return;
  ShimClient* shim = slot->second.connection->shim.get();
  lock.unlock();
  if (shim != nullptr && missesPing(*shim)) abandon(host, *shim, why);
}

void Fleet::abandonHung(Millis patience) {
  std::map<HostName, ShimClient*> shims;
  std::unique_lock lock(mutex_);
  for (const auto& [host, slot] : slots_)
    if (slot.done && slot.connection->shim && !known_down_.contains(host))
      shims[host] = slot.connection->shim.get();
  lock.unlock();
  for (const auto& [host, shim] : shims)
    if (const auto why = whyShimIsHung(*shim, patience)) abandon(host, *shim, *why);
}

void Fleet::abandon(const HostName& host, ShimClient& shim, const Error& why) {
  std::unique_lock lock(mutex_);
  known_down_.emplace(host, why);
  lock.unlock();
  changed_.notify_all();
  shim.close(why.message);
}

bool Fleet::isAnyWatched() const {
  return std::any_of(slots_.begin(), slots_.end(), [](const auto& one) {
    return one.second.done && one.second.connection->hello.watched;
  });
}

void Fleet::findKnownDownOnce(std::unique_lock<std::mutex>& lock) {
  if (!find_known_down_ || !isAnyWatched()) return;
  const auto find = std::exchange(find_known_down_, nullptr);
  lock.unlock();
  const std::map<HostName, Error> down = find();
  lock.lock();
  std::vector<std::pair<OnReady, Error>> waiting;
  for (const auto& [host, error] : down) {
    const auto slot = slots_.find(host);
    if (slot != slots_.end() && slot->second.done) continue;
    known_down_.emplace(host, error);
    if (slot == slots_.end()) continue;
    slot->second.late_told = true;
    for (OnReady& call : std::exchange(slot->second.on_ready, {}))
      waiting.emplace_back(std::move(call), error);
  }
  changed_.notify_all();
  lock.unlock();
  for (const auto& [call, error] : waiting) call(fail(error));
  lock.lock();
}

HostName Fleet::awaitFirst(const std::vector<HostName>& hosts) {
  std::unique_lock lock(mutex_);
  std::optional<HostName> first;
  const auto found = [&] {
    bool open = false;
    for (const HostName& host : hosts) {
      const auto slot = slots_.find(host);
      if (slot == slots_.end()) continue;
      open = open || !slot->second.done;
      if (!first && slot->second.done && !slot->second.error) first = host;
    }
    return first || !open;
  };
  while (!changed_.wait_for(lock, kLook, found)) tellLateOnes();
  return first.value_or(hosts.front());
}

void Fleet::tellLate() {
  const std::lock_guard lock(mutex_);
  tellLateOnes();
}

// With the mutex held.
void Fleet::tellLateOnes() {
  const auto now = std::chrono::steady_clock::now();
  for (auto& [name, slot] : slots_) {
    if (slot.done || slot.late_told || !slot.begun || now - *slot.begun < options_.late_after)
      continue;
    slot.late_told = true;
    events_.onEvent({OpEventKind::kLate,
                     name.str(),
                     fmt::format("no answer yet after {}", humanDuration(options_.late_after)),
                     {}});
  }
}

}  // namespace cctl::ops
