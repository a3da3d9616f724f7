#include "shim/supervise/health.h"

#include <algorithm>
#include <charconv>
#include <nlohmann/json.hpp>
#include "protocol/rendered_address.h"

namespace cctl::shim {
namespace {

using protocol::ProbeKind;

constexpr Millis kLongestExtension = std::chrono::hours(24);  // by one EXTEND_TIMEOUT_USEC
constexpr int kWatchdogParts = 3;
constexpr Millis kCheckTurnEvery{500};
constexpr Millis kBetweenTrialAttempts{200};

// 0 if the text is not a number of this type.
template <typename T>
T notifiedNumber(const std::string& text) {
  T number = 0;
  const char* const end = text.data() + text.size();
  return std::from_chars(text.data(), end, number).ptr == end ? number : 0;
}

}  // namespace

Health::Health(const Platform& platform, const protocol::GenerationSpec& spec, ProcessTree& tree,
               EventSink sink)
    : platform_(platform), spec_(spec), tree_(tree), sink_(std::move(sink)) {
  if (spec.primary_probe.empty()) return;
  member_ = std::make_unique<MemberWatch>(platform.loop, spec.primary_probe,
                                          std::bind_front(&Health::report, this));
}

// For a change of the status that is no change of the state.
void Health::report(const std::string& news) {
  platform_.on_state_change({spec_.service, spec_.index});
  if (!news.empty()) sink_(on::Note{protocol::EventKind::kOrder, news});
}

void Health::followAddress() {
  if (protocol::renderedAddress(spec_) != address_) run(checks_);
}

void Health::followSettings() {
  starts_ = std::max(starts_, 2);  // its liveness check has had its trial
  if (checks_ == HealthChecks::kNone) return;
  run(checks_);
  report("");
}

void Health::tryProbe(const protocol::Probe& probe, Trial kind, TrialDone done) {
  auto target = targetOf(probe);
  if (!target) return done(target.error().message);
  trial_done_ = std::move(done);
  trial_target_ = std::move(*target);
  attemptTrial(kind,
               kind == Trial::kLiveness ? protocol::kLivenessTrials : protocol::kReadinessTrials);
}

// The answer comes from a timer, because it may start the checks again, which ends the attempt.
void Health::attemptTrial(Trial kind, int attempts_left) {
  trial_ = ProbeAttempt::begin(
      platform_.loop, trial_target_, [=, this](Verdict verdict, const std::string& answer) {
        const auto failure = verdict == Verdict::kBad ? std::optional(answer) : std::nullopt;
        const bool must_pass_all = kind == Trial::kLiveness;
        const bool repeats = attempts_left > 1 && (must_pass_all ? !failure : failure.has_value());
        const Millis pause =
            must_pass_all ? protocol::kBetweenLivenessTrials : kBetweenTrialAttempts;
        trial_timer_ = platform_.loop.after(repeats ? pause : Millis(0), [=, this] {
          repeats ? attemptTrial(kind, attempts_left - 1) : endTrial(failure);
        });
      });
}

void Health::endTrial(const std::optional<std::string>& failure) {
  trial_.reset();
  if (const TrialDone done = std::exchange(trial_done_, nullptr)) done(failure);
}

void Health::run(HealthChecks checks) {
  if (trial_done_) {  // not from here, because the generation is in the middle of a step
    trial_timer_.reset();
    trial_.reset();
    platform_.loop.atTurnEnd(
        [done = std::exchange(trial_done_, nullptr)] { done("its state has changed"); });
  }
  checks_ = checks;
  probe_problem_.clear();
  readiness_.reset();
  repeated_.reset();
  recheck_.reset();
  answerRechecks({false, "its state has changed"});
  liveness_.reset();
  patient_liveness_.reset();
  memory_.reset();
  due_restart_.reset();
  turn_check_.reset();
  watchdog_.reset();
  if (member_) member_->stop();
  if (checks == HealthChecks::kNone) return;
  address_ = protocol::renderedAddress(spec_);
  if (checks == HealthChecks::kReadiness) return checkReadiness();
  checkMemory();
  if (member_) checkMember();
  repeatReadiness();
  if (checks == HealthChecks::kLivenessAndMemory) checkLiveness();
}

Result<ProbeTarget> Health::targetOf(const protocol::Probe& probe) const {
  ProbeTarget target;
  target.probe = probe;
  if (const auto port = spec_.ports.find(probe.port); port != spec_.ports.end())
    target.port = port->second;
  if (probe.timeout) target.attempt_timeout = *probe.timeout;
  target.addresses = {"127.0.0.1", "::1"};
  for (const std::string& address : {address_, platform_.advertise})
    if (!address.empty() && std::ranges::count(target.addresses, address) == 0)
      target.addresses.push_back(address);
  if (std::ranges::count(spec_.sockets, probe.port) > 0)
    target.taker = [this, probe](const std::string& address, int port) {
      return tree_.takerOf(probe, address, port);
    };
  tree_.aim(target);
  if (probe.kind != ProbeKind::kExec) return target;
  CCTL_TRY(target.command, tree_.planInside(Purpose::kProbe, probe.argv));
  return target;
}

void Health::checkReadiness() {
  ++starts_;
  auto target = targetOf(tree_.readinessProbe(spec_.ready));
  if (!target) {
    probe_problem_ = target.error().message;  // the start timeout reports it
    return;
  }
  const int port = spec_.ports.contains(spec_.ready.port) ? spec_.ports.at(spec_.ready.port) : 0;
  const auto objection = [this, port] {
    const bool is_foreign =
        spec_.ready.kind != ProbeKind::kExec && port != 0 && tree_.hasForeignListener(port);
    if (is_foreign) return fmt::format("port {} is answered by another process", port);
    return spec_.ready.awaits_listener ? tree_.whyNotListening() : tree_.whyUnreachable();
  };
  readiness_ = std::make_unique<ReadinessProbe>(platform_.loop, std::move(*target), objection,
                                                [this] { sink_(on::Healthy{lastAnswer()}); });
}

void Health::recheck(RecheckDone done) {
  if (spec_.ready.kind == ProbeKind::kNone || spec_.ready.kind == ProbeKind::kNotify)
    return done({});
  if (checks_ == HealthChecks::kNone || checks_ == HealthChecks::kReadiness)
    return done({false, "it is not ready"});
  rechecks_.push_back(std::move(done));
  if (rechecks_.size() > 1) return;
  auto target = targetOf(tree_.readinessProbe(spec_.ready));
  if (!target) return answerRechecks({true, target.error().message});
  recheck_.reset();
  recheck_target_ = std::move(*target);
  recheck_ = ProbeAttempt::begin(platform_.loop, recheck_target_,
                                 [this](Verdict verdict, std::string answer) {
                                   if (repeated_ && verdict == Verdict::kGood)
                                     repeated_->record(verdict, answer);
                                   answerRechecks({verdict != Verdict::kBad, std::move(answer)});
                                 });
}

void Health::answerRechecks(const protocol::RecheckReply& reply) {
  for (const RecheckDone& done : std::exchange(rechecks_, {})) done(reply);
}

void Health::repeatReadiness() {
  if (!spec_.ready.interval && !spec_.ready.repeats_by_default) return;
  const protocol::Probe probe = tree_.readinessProbe(spec_.ready);
  const GenerationRecord* record = platform_.storage.find(GenerationId::of(spec_));
  const bool is_postponed = record->process && !record->process->postponed.empty();
  if (probe.kind == ProbeKind::kNone || !probe.interval || is_postponed) return;
  auto target = targetOf(probe);
  if (!target) return sink_(on::Note{protocol::EventKind::kUnhealthy, target.error().message});
  repeated_ = std::make_unique<ReadinessWatch>(platform_.loop, std::move(*target), *probe.interval,
                                               std::bind_front(&Health::report, this));
}

void Health::checkLiveness() {
  if (!spec_.live) return;
  if (hasWatchdog()) return armWatchdog(kWatchdogParts);
  auto target = targetOf(spec_.live->probe);
  if (!target) return sink_(on::Note{protocol::EventKind::kUnhealthy, target.error().message});
  const auto on_change = [this](bool healthy, const std::string& answer) {
    healthy ? sink_(on::Healthy{answer}) : failLiveness(answer);
  };
  if (spec_.live->is_patient) {
    const auto read_queue = [this, port = target->port] {
      return port == 0 ? AcceptQueue() : readAcceptQueue(tree_.programPid(), {port});
    };
    const PatientLiveness::Periods periods{spec_.live->interval, spec_.live->failures};
    const bool is_on_trial = starts_ == 1 && spec_.ready.kind != ProbeKind::kNone &&
                             periods == PatientLiveness::Periods();
    patient_liveness_ = std::make_unique<PatientLiveness>(
        platform_.loop, std::move(*target), periods, read_queue, on_change, is_on_trial);
    return;
  }
  target->attempt_timeout = spec_.live->timeout;
  liveness_ = std::make_unique<LivenessProbe>(
      platform_.loop, std::move(*target), spec_.live->interval, spec_.live->failures, on_change);
}

// A drained instance may be paused in a debugger. Its check starts over, and so counts again once
// the drain has ended.
void Health::failLiveness(const std::string& answer) {
  isDrained() ? checkLiveness() : sink_(on::Unhealthy{answer});
}

void Health::checkMember() {
  auto readiness = targetOf(spec_.ready);
  auto role = targetOf(roleProbeOf(spec_.primary_probe));
  if (readiness && role) return member_->start(std::move(*readiness), std::move(*role));
  sink_(on::Note{protocol::EventKind::kUnhealthy, (role ? readiness : role).error().message});
}

void Health::checkMemory() {
  const protocol::RestartPolicy& policy = spec_.restart;
  if (!policy.memory_above) return;
  memory_ = std::make_unique<MemoryWatch>(
      platform_.loop, *policy.memory_above, policy.memory_for,
      [this] { return tree_.residentBytes(); }, std::bind_front(&Health::awaitTurn, this));
}

void Health::awaitTurn(uint64_t bytes) {
  if (isDrained()) {
    if (std::exchange(due_restart_, std::nullopt)) report("");
    return checkMemory();
  }
  TurnSituation situation =
      platform_.turn_situation ? platform_.turn_situation(spec_.service) : TurnSituation();
  situation.resident = bytes;
  situation.now = platform_.loop.now();
  const protocol::RestartTurn before = restartTurn();
  if (!due_restart_) due_restart_.emplace();
  if (due_restart_->mustRestart(spec_, platform_.host, situation))
    return sink_(on::MemoryExceeded{bytes});
  turn_check_ = platform_.loop.after(kCheckTurnEvery, [this] { awaitTurn(tree_.residentBytes()); });
  if (restartTurn() != before) report(describeTurn(spec_, restartTurn()));
}

bool Health::hasWatchdog() const {
  return checks_ == HealthChecks::kLivenessAndMemory && spec_.live &&
         spec_.live->probe.kind == ProbeKind::kNotify;
}

// The time runs out in parts. If the loop stalls, messages may be delayed or dropped, and that
// costs the service only one part.
void Health::armWatchdog(int parts) {
  const Millis limit = spec_.live->interval * spec_.live->failures;
  watchdog_ = platform_.loop.after(limit / kWatchdogParts + Millis(1), [this, limit, parts] {
    if (parts > 1) return armWatchdog(parts - 1);
    failLiveness("no WATCHDOG=1 within " + humanDuration(limit));
  });
}

void Health::onNotification(const std::map<std::string, std::string>& message) {
  const auto value = [&](const char* key) { return message.contains(key) ? message.at(key) : ""; };
  if (message.contains("STATUS")) sink_(on::StatusText{value("STATUS")});
  if (hasWatchdog() && value("WATCHDOG") == "1") {
    armWatchdog(kWatchdogParts);
    sink_(on::Healthy{"WATCHDOG=1"});
  }
  if (hasWatchdog() && value("WATCHDOG") == "trigger")
    sink_(on::Unhealthy{"it asked for it by WATCHDOG=trigger"});
  if (const auto usec = notifiedNumber<uint64_t>(value("EXTEND_TIMEOUT_USEC")); usec > 0) {
    const Millis extension = std::min(Millis(usec / 1000 + 1), kLongestExtension);
    watchdog_.postpone(extension);
    sink_(on::ExtendTimeout{extension});
  }
  if (const int pid = notifiedNumber<int>(value("MAINPID")); pid > 0) sink_(on::MainNamed{pid});
  if (value("STOPPING") == "1") watchdog_.reset();
  if (value("READY") == "1" && checks_ == HealthChecks::kReadiness &&
      spec_.ready.kind == ProbeKind::kNotify)
    sink_(on::Healthy{});
}

on::NotReady Health::diagnose() const {
  on::NotReady seen{lastAnswer()};
  for (const auto& [name, port] : spec_.ports)
    if (std::ranges::count(spec_.udp_ports, name) == 0 && tree_.hasForeignListener(port))
      seen.taken_ports.push_back(name);
  return seen;
}

}  // namespace cctl::shim
