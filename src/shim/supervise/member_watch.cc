#include "shim/supervise/member_watch.h"

#include "model/core/primary.h"

namespace cctl::shim {
namespace {

constexpr Millis kMemberCheckEvery{1'000};
constexpr Millis kOwnRoleTimeout{5'000};
constexpr int kSilencesUntilLapse = 3;

}  // namespace

protocol::Probe roleProbeOf(const std::string& text) {
  return {.kind = protocol::ProbeKind::kHttp,
          .port = portOfProbe(text),
          .path = pathOfProbe(text),
          .argv = {},
          .statuses = {200}};
}

MemberWatch::MemberWatch(EventLoop& loop, std::string probe, OnChange on_change)
    : loop_(loop),
      on_change_(std::move(on_change)),
      status_{.probe = std::move(probe), .since = loop.clock().wall()} {}

void MemberWatch::start(ProbeTarget readiness, ProbeTarget role) {
  readiness.excuses_silence = role.excuses_silence = true;
  role.attempt_timeout = kOwnRoleTimeout;
  attempt(readiness_ = {std::move(readiness)});
  attempt(role_ = {std::move(role)});
}

void MemberWatch::stop() {
  readiness_ = {};
  role_ = {};
  silences_ = 0;
  status_ = {.probe = status_.probe,
             .since = status_.is_primary ? loop_.clock().wall() : status_.since};
}

void MemberWatch::attempt(Check& check) {
  const auto done = [this, &check](Verdict verdict, std::string answer) {
    const protocol::MemberStatus before = status_;
    const std::string news =
        &check == &role_ ? onRole(verdict) : onReadiness(verdict, std::move(answer));
    check.has_run = true;
    check.timer = loop_.after(kMemberCheckEvery, [this, &check] { attempt(check); });
    status_.is_known = role_.has_run && readiness_.has_run;
    if (status_ != before) on_change_(news);
  };
  check.attempt = ProbeAttempt::begin(loop_, check.target, done);
}

std::string MemberWatch::onRole(Verdict verdict) {
  status_.is_silent = verdict == Verdict::kUnheard;
  if (status_.is_silent || status_.is_primary == (verdict == Verdict::kGood)) return "";
  status_.is_primary = !status_.is_primary;
  status_.since = loop_.clock().wall();
  return status_.is_primary ? "is the primary now" : "is no longer the primary";
}

// The first answer of a lapse stays, because later ones may differ only in a timestamp.
std::string MemberWatch::onReadiness(Verdict verdict, std::string answer) {
  silences_ = verdict == Verdict::kUnheard ? silences_ + 1 : 0;
  const bool passes = verdict == Verdict::kGood;
  if ((silences_ > 0 && silences_ < kSilencesUntilLapse) || passes == status_.lapse.empty())
    return "";
  status_.lapse = passes ? "" : answer.empty() ? "no answer" : std::move(answer);
  status_.lapsed_at = passes ? WallTime() : loop_.clock().wall();
  return passes ? "passes its readiness check again" : "no longer passes its readiness check";
}

}  // namespace cctl::shim
