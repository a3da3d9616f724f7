#include "serve/decide/detector.h"

#include <algorithm>
#include <tuple>

#include "serve/core/login_pause.h"

namespace cctl::serve {
namespace {

constexpr Millis kFastPing{500};
constexpr Millis kSlowPing{1'000};
constexpr size_t kMostFastPinged = 200;
constexpr Millis kProbeEvery{1'000};
// A host that showed signs of life is probed less often, to spare the log of its sshd.
constexpr Millis kAnswerLasts{3'000};
constexpr size_t kMostTried = 2 * Detector::kWitnesses;
constexpr int kPatienceWithoutWitness = 3;

// Unproven witnesses are tried again in turns, and each gets at most one probe in a round. A probe
// never logs in. Even so, none may reach an sshd five times in ten minutes, which is fail2ban's
// default limit. The penalty of sshd itself ends after a second.
constexpr Millis kFirstRetryRound{45'000};
constexpr Millis kRetryRound{300'000};
constexpr size_t kMostRetriesPerRound = 4;

std::string answerText(HostState answer) {
  if (answer == HostState::kShimDown) return "its sshd answers, but its shim does not";
  if (answer == HostState::kSshdDown) return "it refuses SSH connections";
  return "its sshd answers, but this master has no session with it";
}

}  // namespace

void Detector::configure(const std::vector<HostName>& hosts, Millis down_after, Millis now) {
  if (hosts_.empty()) last_tick_ = now;
  down_after_ = down_after;
  order_ = hosts;
  std::map<HostName, Watched> kept;
  for (const HostName& name : hosts) {
    const auto known = hosts_.find(name);
    Watched& host = kept[name];
    if (known == hosts_.end())
      host.heard = host.quiet_from = now;
    else
      host = std::move(known->second);
  }
  hosts_ = std::move(kept);
}

Millis Detector::pingInterval() const {
  return hosts_.size() <= kMostFastPinged ? kFastPing : kSlowPing;
}

// Slower pings get more time, so that a host survives the same pause in a fleet of any size.
Millis Detector::downAfter() const { return down_after_ + pingInterval() - kFastPing; }

Millis Detector::suspectAfter() const {
  return std::max(downAfter() - kProbeEvery, pingInterval() + kFastPing / 2);
}

Millis Detector::probeTimeout() const { return kProbeEvery * 4 / 5; }

void Detector::onHeard(const HostName& name, Millis now) {
  const auto found = hosts_.find(name);
  if (found == hosts_.end()) return;
  Watched& host = found->second;
  host.is_heard = true;
  host.heard = host.quiet_from = now;
  host.answer = HostState::kSuspect;
  host.contact = Contact::kNone;
  host.next_login = {};
  host.error.clear();
  host.found_silent.clear();
}

void Detector::onSession(const HostName& name) {
  if (const auto found = hosts_.find(name); found != hosts_.end())
    found->second.tried = found->second.proven;
}

void Detector::noteAnswer(Watched& host, HostState meaning, Millis now) {
  host.answer = host.contact == Contact::kNoShim ? HostState::kShimDown : meaning;
  // A host that shuts down answers for a moment, and must be found down as fast as any other.
  const bool is_lasting = host.state == HostState::kCutOff || host.state == HostState::kShimDown;
  host.quiet_from = is_lasting && meaning != HostState::kSshdDown ? now + kAnswerLasts : now;
  host.found_silent.clear();
}

void Detector::onContact(const HostName& name, Contact contact, const std::string& error,
                         Millis now) {
  const auto found = hosts_.find(name);
  if (found == hosts_.end()) return;
  Watched& host = found->second;
  if (contact == Contact::kLoginFailed && host.contact == contact)
    host.next_login = now + kLoginPause;
  host.contact = contact;
  host.error = error;
  if (contact == Contact::kNone) return;
  noteAnswer(host, contact == Contact::kRefused ? HostState::kSshdDown : HostState::kCutOff, now);
}

void Detector::onProbe(const WitnessProbe& probe, protocol::WitnessResult result, Millis now) {
  using protocol::WitnessResult;
  window_.onAnswer(probe.suspect, probe.witness, now);
  const auto found = hosts_.find(probe.suspect);
  if (found == hosts_.end()) return;
  Watched& host = found->second;
  if (result == WitnessResult::kBanner) host.proven.insert(probe.witness);
  const bool was_silent = probe.sent - host.heard >= suspectAfter();
  if (!was_silent || !host.proven.contains(probe.witness)) return;
  if (result == WitnessResult::kBanner)
    noteAnswer(host, HostState::kCutOff, now);
  else if (result == WitnessResult::kRefused)
    noteAnswer(host, HostState::kSshdDown, now);
  else if (probe.sent >= host.quiet_from)
    host.found_silent.insert(probe.witness);
}

void Detector::restart(Millis now) {
  for (auto& [name, host] : hosts_) {
    host.is_heard = false;
    host.heard = host.quiet_from = now;
    host.found_silent.clear();
  }
}

HostVerdict Detector::judge(const HostName& name, const Watched& host, Millis now) const {
  const Millis silence = now - host.heard;
  const Millis quiet = host.quietFor(now);
  const std::string error = host.error.empty() ? "" : " (" + host.error + ")";
  if (silence < suspectAfter() && host.is_heard) return {name, HostState::kUp, ""};
  if (silence < suspectAfter()) {  // after a start or a restart
    const bool was_down = host.state == HostState::kDown;
    return {name, was_down ? HostState::kSuspect : host.state, "waiting for a heartbeat"};
  }
  // Only a heartbeat ends this: a host that boots without its shim runs no services.
  if (host.state == HostState::kDown) return {name, HostState::kDown, ""};
  if (host.contact == Contact::kNotBooted && silence >= downAfter())
    return {name, HostState::kDown,
            "it has booted without its shim, so it runs no service" + error};
  if (quiet >= downAfter() && !host.found_silent.empty())
    return {name, HostState::kDown,
            fmt::format("no heartbeat for {}, and {} could not reach it over SSH either",
                        humanDuration(silence), fmt::join(host.found_silent, ", "))};
  if (quiet >= downAfter() * kPatienceWithoutWitness)
    return {name, HostState::kDown,
            fmt::format("no heartbeat for {}, and no other host could check on it{}",
                        humanDuration(silence), error)};
  if (silence >= downAfter() && host.answer != HostState::kSuspect)
    return {name, host.answer, answerText(host.answer) + error};
  const bool is_pending = host.state == HostState::kUp || host.state == HostState::kConnecting;
  return {name, is_pending ? HostState::kSuspect : host.state,
          fmt::format("no heartbeat for {}", humanDuration(silence))};
}

// Hosts that are up, starting at a place that depends on the suspect. Neighbors in the inventory
// often share a rack, so the search takes long strides.
std::vector<HostName> Detector::candidates(const HostName& suspect, const std::set<HostName>& but,
                                           size_t most) const {
  constexpr size_t kStride = 7'919;  // a prime
  std::vector<HostName> found;
  size_t at = std::hash<HostName>{}(suspect) % order_.size();
  for (size_t i = 0; i < order_.size() && found.size() < most; ++i) {
    const HostName& name = order_[at];
    if (name != suspect && !but.contains(name) && state(name) == HostState::kUp)
      found.push_back(name);
    at = (at + kStride) % order_.size();
  }
  return found;
}

size_t Detector::usableWitnesses(const Watched& host) const {
  return static_cast<size_t>(std::ranges::count_if(
      host.proven, [this](const HostName& one) { return state(one) == HostState::kUp; }));
}

// Looks for witnesses of healthy hosts. One is enough for a verdict, so every host gets its first
// before any gets its second.
void Detector::qualify(Millis now, DetectorActions& actions) {
  if (!has_backlog_) window_.startSmall();
  // The witnesses that a host has or awaits, those that it has tried, and its name.
  std::set<std::tuple<size_t, size_t, HostName>> queue;
  for (auto& [name, host] : hosts_) {
    if (host.state != HostState::kUp) continue;
    const size_t usable = usableWitnesses(host);
    if (usable >= kWitnesses) {
      host.retries = 0;
      host.next_retry.reset();
    } else if (const size_t expected = usable + window_.underWayTo(name); expected < kWitnesses) {
      queue.emplace(expected, host.tried.size(), name);
    }
  }
  while (!queue.empty() && !window_.isFull()) {
    const auto [expected, tried, name] = std::move(queue.extract(queue.begin()).value());
    Watched& host = hosts_.at(name);
    std::vector<HostName> witnesses;
    if (tried < host.proven.size() + kMostTried) witnesses = candidates(name, host.tried, 1);
    if (!witnesses.empty()) {
      host.tried.insert(witnesses.front());
      if (expected + 1 < kWitnesses) queue.emplace(expected + 1, tried + 1, name);
    } else if (window_.underWayTo(name) == 0) {
      witnesses = retry(name, host, kWitnesses - expected, now);
    }
    for (const HostName& witness : witnesses) {
      window_.onSent(name, witness, now);
      actions.probes.push_back({name, witness, now});
    }
  }
  has_backlog_ = !queue.empty();
}

// The unproven witnesses whose turn has come. The first call only sets the time.
std::vector<HostName> Detector::retry(const HostName& name, Watched& host, size_t missing,
                                      Millis now) const {
  if (host.next_retry > now) return {};
  const std::vector<HostName> unproven = candidates(name, host.proven, order_.size());
  if (unproven.empty()) {
    host.next_retry.reset();
    return {};
  }
  std::vector<HostName> due;
  const size_t per_round = std::min(unproven.size(), kMostRetriesPerRound);
  if (host.next_retry) {
    const size_t count = std::min(missing, unproven.size() / per_round);
    for (size_t i = 0; i < count; ++i)
      due.push_back(unproven[(host.retries * count + i) % unproven.size()]);
    ++host.retries;
  }
  const Millis round = host.retries < per_round ? kFirstRetryRound : kRetryRound;
  host.next_retry = now + round / static_cast<int>(per_round);
  return due;
}

std::vector<HostName> Detector::witnessesOf(const HostName& name) const {
  const Watched& host = hosts_.at(name);
  std::vector<HostName> witnesses;
  for (const HostName& witness : host.proven)
    if (witnesses.size() < kWitnesses && state(witness) == HostState::kUp)
      witnesses.push_back(witness);
  for (const HostName& witness : candidates(name, host.proven, kWitnesses - witnesses.size()))
    witnesses.push_back(witness);
  return witnesses;
}

// An unproven witness cannot condemn the host, but a banner that it gets clears it.
void Detector::question(const HostName& name, Watched& host, Millis now,
                        DetectorActions& actions) const {
  for (const HostName& witness : witnessesOf(name)) actions.probes.push_back({name, witness, now});
  host.next_probe = now + kProbeEvery;
}

DetectorActions Detector::tick(Millis now) {
  DetectorActions actions;
  if (now - last_tick_ > kLateTick) {
    actions.stalled = now - last_tick_;
    restart(now);
  }
  const bool is_new_round = now / kProbeEvery != last_tick_ / kProbeEvery;
  last_tick_ = now;
  for (auto& [name, host] : hosts_) {
    if (host.state == HostState::kUp && now - host.heard < suspectAfter()) continue;
    HostVerdict verdict = judge(name, host, now);
    if (std::exchange(host.state, verdict.state) != verdict.state)
      actions.verdicts.push_back(std::move(verdict));
  }
  window_.dropLost(now);
  if (is_new_round || !actions.verdicts.empty() || has_backlog_) qualify(now, actions);
  for (auto& [name, host] : hosts_) {
    const bool is_doubtful = host.state != HostState::kUp && host.state != HostState::kDown;
    if (is_doubtful && host.quietFor(now) >= suspectAfter() && now >= host.next_probe)
      question(name, host, now, actions);
  }
  return actions;
}

HostState Detector::state(const HostName& host) const {
  const auto found = hosts_.find(host);
  return found == hosts_.end() ? HostState::kConnecting : found->second.state;
}

bool Detector::runsNothing(const HostName& host) const {
  const auto found = hosts_.find(host);
  return found != hosts_.end() && found->second.contact == Contact::kNotBooted;
}

Millis Detector::silence(const HostName& host, Millis now) const {
  const auto found = hosts_.find(host);
  return found == hosts_.end() ? Millis(0) : now - found->second.heard;
}

}  // namespace cctl::serve
