#include "shim/supervise/check_trial.h"

#include "shim/decide/redaction.h"

namespace cctl::shim {
namespace {

using protocol::Probe;
using protocol::ProbeKind;

bool canBeAsked(const Probe& probe) {
  return probe.kind != ProbeKind::kNone && probe.kind != ProbeKind::kNotify;
}

bool asksTheSame(Probe a, const Probe& b) {
  a.interval = b.interval;
  a.repeats_by_default = b.repeats_by_default;
  a.awaits_listener = b.awaits_listener;
  return a == b;
}

Probe probeOf(const protocol::Liveness& live) {
  Probe probe = live.probe;
  probe.timeout = live.is_patient ? std::max(live.interval, Millis(2'000)) : live.timeout;
  return probe;
}

bool isStricter(const protocol::Liveness& next, const std::optional<protocol::Liveness>& now) {
  return !now || next.probe != now->probe || next.failures < now->failures ||
         next.interval < now->interval ||
         (!next.is_patient && (now->is_patient || next.timeout < now->timeout));
}

Error refusal(const std::string& instance, const char* key, const std::string& answer) {
  return {Code::kRefused, fmt::format("{} keeps its settings, because it fails the new `{}`: {}",
                                      instance, key, answer)};
}

void tryReadiness(Generation& generation, const protocol::GenerationSpec& next,
                  const ReplyTo<std::string>& done) {
  const Probe now = generation.tree().readinessProbe(generation.spec().ready);
  const Probe probe = generation.tree().readinessProbe(next.ready);
  const std::string postponed = generation.record().process->postponed;
  if (probe.awaits_listener && (!now.awaits_listener || !postponed.empty())) {
    const std::string why = generation.tree().whyNotListening();
    return done(why.empty() ? "" : "its next start will wait for a listener, but " + why);
  }
  const bool begins_to_repeat = probe.interval && (!now.interval || !postponed.empty());
  const bool is_same = asksTheSame(now, probe);
  if (!canBeAsked(probe) || (is_same && !begins_to_repeat)) return done(std::string());
  const bool is_default =
      (is_same || next.ready.kind == ProbeKind::kNone) && probe.repeats_by_default;
  generation.tryProbe(probe, Health::Trial::kReadiness,
                      [=, name = instanceName(generation.id().ref),
                       secrets = next.secrets](const std::optional<std::string>& failure) {
                        if (!failure) return done(std::string());
                        const std::string answer = redact(*failure, secrets);
                        if (!is_default) return done(fail(refusal(name, "health.ready", answer)));
                        done(
                            fmt::format("its readiness check will be repeated after its next "
                                        "start, but it fails now: {}; to ask "
                                        "only once, set `health.ready.interval: off`",
                                        answer));
                      });
}

}  // namespace

void tryChecks(Generation& generation, const protocol::GenerationSpec& next,
               const ReplyTo<std::string>& done) {
  if (generation.state().phase != Phase::kReady || !generation.runsProgram() || next.schedule)
    return done(std::string());
  if (!next.live || !canBeAsked(next.live->probe) ||
      !isStricter(*next.live, generation.spec().live))
    return tryReadiness(generation, next, done);
  // Only a generation that still runs lets a probe pass.
  generation.tryProbe(probeOf(*next.live), Health::Trial::kLiveness,
                      [&generation, next, done, name = instanceName(generation.id().ref)](
                          const std::optional<std::string>& failure) {
                        if (!failure) return tryReadiness(generation, next, done);
                        done(fail(refusal(name, "health.live", redact(*failure, next.secrets))));
                      });
}

}  // namespace cctl::shim
