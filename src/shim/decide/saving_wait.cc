#include "shim/decide/saving_wait.h"

#include <algorithm>

namespace cctl::shim {
namespace {

constexpr Millis kLongestStatefulIdle{30'000};

std::string wholeSeconds(SteadyTime::duration time) {
  return formatDuration(std::chrono::floor<std::chrono::seconds>(time));
}

}  // namespace

SavingWait::SavingWait(const protocol::GenerationSpec& spec, SteadyTime now)
    : is_stateful_(spec.stateful),
      has_data_(spec.stateful),
      longest_idle_(spec.stateful ? kLongestStatefulIdle : spec.stop_grace),
      began_(now),
      worked_at_(now),
      earliest_end_(now + spec.stop_grace),
      latest_end_(now + spec.saving_grace) {}

void SavingWait::observe(const SignalState& seen, SteadyTime now) {
  if (seen.has_worked) worked_at_ = now;
  has_data_ = has_data_ || seen.has_lasting_files;
}

void SavingWait::extend(SteadyTime until) { earliest_end_ = std::max(earliest_end_, until); }

SteadyTime SavingWait::end() const {
  if (!has_data_) return earliest_end_;
  return std::max(earliest_end_, std::min<SteadyTime>(worked_at_ + longest_idle_, latest_end_));
}

bool SavingWait::killLosesData(SteadyTime now) const {
  return is_stateful_ || (has_data_ && !isIdle(now));
}

std::string SavingWait::describeEnd(SteadyTime now) const {
  std::string whole = "after " + wholeSeconds(now - began_);
  if (!has_data_ || !isIdle(now)) return whole;
  return fmt::format("{}, the last {} without work", whole, wholeSeconds(now - worked_at_));
}

}  // namespace cctl::shim
