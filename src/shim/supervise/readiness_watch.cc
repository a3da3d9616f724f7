#include "shim/supervise/readiness_watch.h"

#include <algorithm>
#include <utility>

#include "shim/decide/repeated_check.h"

namespace cctl::shim {

ReadinessWatch::ReadinessWatch(EventLoop& loop, ProbeTarget target, Millis interval,
                               OnChange on_change)
    : loop_(loop),
      target_(std::move(target)),
      interval_(interval),
      on_change_(std::move(on_change)),
      timer_(loop.after(interval, [this] { attempt(); })) {}

void ReadinessWatch::attempt() {
  begun_ = loop_.now();
  attempt_ = ProbeAttempt::begin(loop_, target_, std::bind_front(&ReadinessWatch::onAnswer, this));
}

void ReadinessWatch::onAnswer(Verdict verdict, std::string answer) {
  const auto took = std::chrono::duration_cast<Millis>(loop_.now() - begun_);
  timer_ = loop_.after(std::max(Millis(0), interval_ - took), [this] { attempt(); });
  record(verdict, std::move(answer), target_.probe.repeats_by_default && attempt_->wasOnlyLate());
}

void ReadinessWatch::record(Verdict verdict, std::string answer, bool is_only_late) {
  if (verdict == Verdict::kUnheard) return;
  const std::optional<protocol::FailingCheck> before = std::exchange(failing_, std::nullopt);
  if (verdict == Verdict::kBad)
    failing_ = afterFailedCheck(before, std::move(answer), interval_, loop_.clock().wall());
  if (failing_) failing_->is_only_late = is_only_late && (!before || before->is_only_late);
  if (failing_ == before) return;
  if (failing_ && before && before->isLapse()) return on_change_("");
  if (failing_ && failing_->isLapse())
    return on_change_("no longer passes its readiness check: " + failing_->answer);
  on_change_(before && before->isLapse() ? "passes its readiness check again" : "");
}

}  // namespace cctl::shim
