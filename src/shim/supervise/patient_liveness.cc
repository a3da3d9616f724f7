#include "shim/supervise/patient_liveness.h"

#include <algorithm>

namespace cctl::shim {
namespace {

constexpr Millis kReadQueueEvery{2'000};
constexpr Millis kTrialInterval{1'000};

}  // namespace

PatientLiveness::PatientLiveness(EventLoop& loop, ProbeTarget target, Periods periods,
                                 ReadQueue read_queue, LivenessProbe::OnChange on_change,
                                 bool is_on_trial)
    : loop_(loop),
      target_(std::move(target)),
      periods_(periods),
      read_queue_(std::move(read_queue)),
      on_change_(std::move(on_change)),
      is_on_trial_(is_on_trial) {
  timer_ = loop_.after(is_on_trial ? kTrialInterval : periods_.interval, [this] { attempt(); });
}

void PatientLiveness::attempt() {
  begun_ = loop_.now();
  queue_.reset();
  has_worked_ = false;
  target_.attempt_timeout = periods_.interval * std::max(1, periods_.failures - failed_);
  attempt_ = ProbeAttempt::begin(
      loop_, target_,
      [this](Verdict verdict, const std::string& answer) { onAnswer(verdict, answer); });
  watchQueue();
}

void PatientLiveness::watchQueue() {
  timer_ = loop_.after(kReadQueueEvery, [this] {
    AcceptQueue now = read_queue_();
    has_worked_ = queue_ && isWorkingOff(*queue_, now);
    queue_ = std::move(now);
    if (!has_worked_) watchQueue();
  });
}

void PatientLiveness::onAnswer(Verdict verdict, const std::string& answer) {
  const auto took = std::chrono::ceil<Millis>(loop_.now() - begun_);
  const bool was_failing = failed_ >= periods_.failures;
  is_on_trial_ = is_on_trial_ && verdict == Verdict::kBad && took < kTrialInterval && !was_failing;
  if (verdict == Verdict::kGood)
    failed_ = 0;
  else if (verdict == Verdict::kBad && !has_worked_)
    failed_ = std::min(
        periods_.failures,
        failed_ + std::max(is_on_trial_ ? 2 : 1, static_cast<int>(took / periods_.interval)));
  timer_ =
      loop_.after(std::max(Millis(0), (is_on_trial_ ? kTrialInterval : periods_.interval) - took),
                  [this] { attempt(); });
  const LivenessProbe::OnChange on_change = on_change_;
  if (was_failing != (failed_ >= periods_.failures)) on_change(was_failing, answer);
}

}  // namespace cctl::shim
