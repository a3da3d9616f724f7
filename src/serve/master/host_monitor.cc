#include "serve/master/host_monitor.h"

#include <algorithm>
#include <utility>

namespace cctl::serve {
namespace {

constexpr Millis kPollMarks{1'000};
constexpr Millis kPollDrained{5'000};

Contact contactOf(const Error& error) {
  switch (error.cause) {
    case Cause::kSshRefused:
      return Contact::kRefused;
    case Cause::kSshLoginFailed:
      return Contact::kLoginFailed;
    case Cause::kShimNotBooted:
      return Contact::kNotBooted;
    case Cause::kShimSilent:
    case Cause::kShimAbsent:
    case Cause::kShimNotRunning:
    case Cause::kShimSocketBroken:
    case Cause::kShimUnusable:
    case Cause::kCommandNotFound:
      return Contact::kNoShim;
    default:
      return Contact::kNone;
  }
}

}  // namespace

void HostMonitor::configure(const Inventory& inventory) {
  const std::lock_guard lock(mutex_);
  hosts_ = inventory.host_order;
  detector_.configure(hosts_, inventory.serve.down_after, context_.runtime.now());
  // For hosts that this master never reaches. A session replaces the guess.
  for (const auto& [name, host] : inventory.hosts)
    if (const auto address = host.publishedAddress())
      addresses_.try_emplace(name, SshAddress{*address, host.ssh.port.value_or(22)});
}

void HostMonitor::onHeard(const HostName& host) {
  const std::lock_guard lock(mutex_);
  detector_.onHeard(host, context_.runtime.now());
}

void HostMonitor::onSession(const ops::HostConnection& connection) {
  const std::lock_guard lock(mutex_);
  addresses_[connection.name] = {connection.published_address,
                                 connection.link ? connection.link->info().port : 22};
  detector_.onSession(connection.name);
}

void HostMonitor::onDialFailed(const HostName& host, const Error& error) {
  const std::lock_guard lock(mutex_);
  detector_.onContact(host, contactOf(error), ops::withoutHost(host, error.message),
                      context_.runtime.now());
}

void HostMonitor::restartTimers() {
  const std::lock_guard lock(mutex_);
  detector_.restart(context_.runtime.now());
}

void HostMonitor::tick() {
  std::unique_lock lock(mutex_);
  const Millis now = context_.runtime.now();
  const DetectorActions actions = detector_.tick(now);
  const Millis interval = detector_.pingInterval();
  lock.unlock();
  if (actions.stalled > Millis(0))
    context_.log(fmt::format("this master stalled for {}, so it times every host's silence again",
                             humanDuration(actions.stalled)));
  if (now >= next_ping_) {
    next_ping_ = std::max(next_ping_ + interval, now + interval / 2);
    context_.sessions.pingAll();
  }
  for (const WitnessProbe& probe : actions.probes) send(probe);
  if (actions.verdicts.empty()) return;
  std::set<HostName> returned;
  for (const HostVerdict& verdict : actions.verdicts) {
    apply(verdict);
    if (verdict.state == HostState::kUp) returned.insert(verdict.host);
  }
  updateBrake();
  revisitServicesOn(returned);
}

void HostMonitor::send(const WitnessProbe& probe) {
  const Result<Session> witness = context_.sessions.find(probe.witness);
  std::unique_lock lock(mutex_);
  const auto target = addresses_.find(probe.suspect);
  if (!witness || target == addresses_.end()) return;
  const protocol::WitnessRequest request{target->second.address, target->second.port,
                                         detector_.probeTimeout()};
  lock.unlock();
  (*witness)->shim->send<protocol::WitnessReply>(
      request, [this, probe](const Result<protocol::WitnessReply>& reply) {
        if (!reply) return;  // the witness itself failed, which says nothing about the suspect
        const std::lock_guard replied(mutex_);
        detector_.onProbe(probe, reply->result, context_.runtime.now());
      });
}

void HostMonitor::apply(const HostVerdict& verdict) {
  context_.model.updateHost(verdict.host, [&](HostView& host) {
    host.state = verdict.state;
    host.since = context_.runtime.clock->wall();
    host.detail = verdict.reason;
  });
  if (verdict.state == HostState::kSuspect) return;
  const bool is_up = verdict.state == HostState::kUp;
  std::unique_lock lock(mutex_);
  const auto [last, is_first] = last_verdicts_.try_emplace(verdict.host, HostState::kUp);
  const HostState before = std::exchange(last->second, verdict.state);
  lock.unlock();
  settleMarkSoon(verdict.host);
  if (is_up) {
    if (before != HostState::kUp) context_.announce("host-up", verdict.host, {}, "up again");
    return;
  }
  const std::string text = fmt::format("{}: {}", hostStateName(verdict.state), verdict.reason);
  // The detector repeats its verdict after it has timed all hosts again.
  if (before != verdict.state)
    context_.announce({.kind = verdict.state == HostState::kDown ? "host-down" : "host-unreachable",
                       .host = verdict.host.str(),
                       .service = "",
                       .text = text,
                       .may_be_known = is_first});
  context_.sessions.drop(verdict.host, text);
}

void HostMonitor::settleMarkSoon(const HostName& host) {
  context_.quick_jobs.post("mark " + host.str(), Millis(0), [this, host] { settleMark(host); });
}

// A failed write is repeated by the next poll.
void HostMonitor::settleMark(const HostName& host) {
  const std::shared_ptr<Term> term = context_.campaign.term();
  if (!term) return;
  std::unique_lock lock(mutex_);
  const HostState state = detector_.state(host);
  const Millis silence = detector_.silence(host, context_.runtime.now());
  const bool is_marked = marked_.contains(host);
  lock.unlock();
  const std::shared_ptr<const HostView> view = context_.model.host(host);
  if (view && state == HostState::kDown && !is_marked) {
    const ops::DownMark mark{context_.runtime.clock->wall() - silence, context_.model.master().name,
                             view->detail};
    const auto still_leads = [&] { return context_.campaign.term() == term; };
    if (!ops::markDown(context_.registers, host, mark, still_leads) || !still_leads()) return;
    const std::lock_guard marking(mutex_);
    marked_.insert(host);
  } else if (is_marked && (!view || state == HostState::kUp)) {
    if (!ops::clearDown(context_.registers, host)) return;
    const std::lock_guard clearing(mutex_);
    marked_.erase(host);
  } else if (state != HostState::kDown) {
    return;
  }
  lock.lock();
  newly_settled_.insert(host);
  lock.unlock();
  context_.quick_jobs.post("settled marks", Millis(0), [this] { followSettledMarks(); });
}

// Takes time in proportion to the cluster, so the hosts of one loss share a pass.
void HostMonitor::followSettledMarks() {
  std::unique_lock lock(mutex_);
  const std::set<HostName> hosts = std::exchange(newly_settled_, {});
  lock.unlock();
  updateBrake();
  revisitServicesOn(hosts);
}

void HostMonitor::refresh() {
  context_.quick_jobs.post("marks", Millis(0), [this] { poll(); });
  context_.quick_jobs.post("drained hosts", Millis(0), [this] { readDrained(); });
}

void HostMonitor::poll() {
  context_.quick_jobs.post("marks", kPollMarks, [this] { poll(); });
  context_.pusher.flush();
  (void)readMarks();  // the campaign reports a registry that does not answer
}

Result<void> HostMonitor::readMarks() {
  CCTL_TRY(const std::set<HostName> marked, ops::readDownHosts(context_.registers));
  CCTL_TRY(const ops::FailoverSwitch state, ops::readFailoverSwitch(context_.registers));
  std::unique_lock lock(mutex_);
  marked_ = marked;
  const bool was_paused = !std::exchange(switch_, state).paused_by.empty();
  const std::set<HostName> down = hostsIn({HostState::kDown});
  lock.unlock();
  std::vector<HostName> differing;
  std::set_symmetric_difference(down.begin(), down.end(), marked.begin(), marked.end(),
                                std::back_inserter(differing));
  for (const HostName& host : differing) settleMarkSoon(host);
  if (was_paused == state.paused_by.empty())
    context_.log(was_paused ? "failover is resumed" : "failover is paused by " + state.paused_by);
  updateBrake();
  // A release holds for one loss only: a host that came back needs a new one.
  const auto is_back = [&](const HostName& host) { return !marked.contains(host); };
  const bool is_pause_over = state.hasEnd() && state.paused_until <= context_.runtime.clock->wall();
  if (!context_.campaign.term() ||
      (!is_pause_over && std::ranges::none_of(state.released, is_back)))
    return {};
  return ops::updateFailoverSwitch(context_.registers, [&](ops::FailoverSwitch& now) {
    if (now != state) return;
    std::erase_if(now.released, is_back);
    if (is_pause_over) now = {.released = now.released};
  });
}

void HostMonitor::readDrained() {
  context_.quick_jobs.post("drained hosts", kPollDrained, [this] { readDrained(); });
  const auto drained = ops::readDrained(context_.registers);
  if (!drained) return;
  for (const auto snapshot = context_.model.snapshot(); const auto& [name, host] : snapshot->hosts)
    if (const bool is_drained = drained->contains(name); host->drained != is_drained)
      context_.model.updateHost(name, [is_drained](HostView& view) { view.drained = is_drained; });
  const std::lock_guard lock(mutex_);
  drained_ = *drained;
}

std::set<HostName> HostMonitor::hostsIn(std::initializer_list<HostState> states) const {
  std::set<HostName> found;
  for (const HostName& host : hosts_)
    if (std::find(states.begin(), states.end(), detector_.state(host)) != states.end())
      found.insert(host);
  return found;
}

void HostMonitor::updateBrake() {
  std::unique_lock lock(mutex_);
  std::set<HostName> down = hostsIn({HostState::kDown});
  for (const HostName& host : marked_)
    if (detector_.state(host) != HostState::kUp) down.insert(host);
  std::set<HostName> feared = hostsIn({HostState::kSuspect, HostState::kConnecting});
  feared.insert(down.begin(), down.end());
  const std::string brake = ops::brakeReason(down, hosts_.size(), switch_, drained_);
  const bool is_braked = !ops::brakeReason(feared, hosts_.size(), switch_, drained_).empty();
  // The other hosts of a large loss get the same time to return as the first one.
  if (std::exchange(is_braked_, is_braked) && !is_braked) released_at_ = context_.runtime.now();
  const bool may_move = switch_.paused_by.empty() && !is_braked;
  const bool is_freed = !std::exchange(may_move_, may_move) && may_move;
  const MasterView shown = context_.model.master();
  const bool was_braked = !shown.brake.empty();
  if (shown.brake != brake || shown.failover != switch_)
    context_.model.updateMaster([&](MasterView& master) {
      master.brake = brake;
      master.failover = switch_;
    });
  lock.unlock();
  if (was_braked == brake.empty())
    context_.announce("brake", {}, {},
                      was_braked ? "the brake is off" : "the brake is on: " + brake);
  if (!is_freed) return;
  for (const auto& [host, witnesses] : unheard().witnesses) down.insert(host);
  revisitServicesOn(down);
}

void HostMonitor::revisitServicesOn(const std::set<HostName>& hosts) {
  if (hosts.empty()) return;
  const auto snapshot = context_.model.snapshot();
  for (const auto& [name, service] : snapshot->services)
    if (std::ranges::any_of(ops::recordedHosts(service->desired, service->endpoints.endpoints),
                            [&](const HostName& host) { return hosts.contains(host); }))
      context_.revisit(name, Millis(0));
}

UnheardHosts HostMonitor::unheard() const {
  const std::lock_guard lock(mutex_);
  UnheardHosts unheard;
  std::set<HostName> absent =
      hostsIn({HostState::kShimDown, HostState::kSshdDown, HostState::kCutOff});
  if (absent.empty()) return unheard;
  for (const HostName& host : absent) unheard.witnesses[host] = detector_.witnessesOf(host);
  absent.merge(hostsIn({HostState::kDown, HostState::kSuspect, HostState::kConnecting}));
  unheard.is_braked = !ops::brakeReason(absent, hosts_.size(), switch_, drained_).empty();
  return unheard;
}

Losses HostMonitor::losses() const {
  const std::lock_guard lock(mutex_);
  Losses losses;
  losses.may_move = may_move_;
  const Millis now = context_.runtime.now();
  for (const HostName& host : marked_)
    if (detector_.state(host) == HostState::kDown)
      losses.hosts[host] = {std::min(detector_.silence(host, now), now - released_at_),
                            detector_.runsNothing(host)};
  return losses;
}

}  // namespace cctl::serve
