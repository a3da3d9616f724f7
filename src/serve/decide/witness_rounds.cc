#include "serve/decide/witness_rounds.h"

#include <fmt/ranges.h>

#include <vector>

namespace cctl::serve {
namespace {

using protocol::EndpointResult;

constexpr int kRoundsToLoss = 3;
constexpr Millis kRoundEvery{1'000};
// Once there is a finding. The probes must not overload an instance that works.
constexpr Millis kCalmRoundEvery{3'000};
constexpr Millis kWitnessRepliesWithin{2'000};  // after its probe's timeout

const char* failureText(EndpointResult result) {
  if (result == EndpointResult::kNoAnswer) return "got no answer in time";
  return result == EndpointResult::kFailed ? "saw its check fail" : "could not connect";
}

}  // namespace

bool WitnessRounds::Testimony::counts() const {
  if (result == EndpointResult::kFailed) return passed_replica == Tried::kReplica;
  if (result == EndpointResult::kNoAnswer) return !replica_is_as_slow;
  return result && passed_replica;
}

bool WitnessRounds::isDue(Millis now) const {
  if (!last_begin_) return true;
  const bool is_urgent =
      finding_ == Finding::kNone || (failed_rounds_ > 0 && finding_ != Finding::kLost);
  return now - *last_begin_ >= (is_urgent ? kRoundEvery : kCalmRoundEvery) &&
         std::ssize(open_) < kRoundsToLoss;
}

int WitnessRounds::begin(size_t probes, Millis timeout, Millis now) {
  last_begin_ = now;
  open_[++last_round_] = {probes, now + timeout + kWitnessRepliesWithin};
  return last_round_;
}

void WitnessRounds::onReply(int round, const HostName& witness, Tried tried,
                            std::optional<EndpointResult> result, Millis now) {
  const auto found = open_.find(round);
  if (found == open_.end()) return;
  if (tried == Tried::kInstance && result == EndpointResult::kPassed) {
    open_.erase(open_.begin(), std::next(found));
    failed_rounds_ = 0;
    if (std::exchange(finding_, Finding::kAnswers) != Finding::kAnswers)
      evidence_ = fmt::format("{} got an answer", witness);
    return;
  }
  Testimony& testimony = found->second.witnesses[witness];
  if (tried == Tried::kInstance)
    testimony.result = result;
  else if (result == EndpointResult::kPassed && tried != Tried::kOwnReplica)
    testimony.passed_replica = tried;
  else
    testimony.replica_is_as_slow = result == EndpointResult::kNoAnswer;
  if (--found->second.awaited == 0) end(open_.extract(found).mapped(), now);
}

void WitnessRounds::endLateRounds(Millis now) {
  while (!open_.empty() && open_.begin()->second.deadline <= now)
    end(open_.extract(open_.begin()).mapped(), now);
}

void WitnessRounds::end(const Round& round, Millis now) {
  if (finding_ == Finding::kLost) return;
  std::map<EndpointResult, std::vector<HostName>> failures;
  bool counts = false;
  for (const auto& [witness, testimony] : round.witnesses) {
    if (testimony.result) failures[*testimony.result].push_back(witness);
    counts |= testimony.counts();
  }
  if (failures.empty()) return;
  failed_rounds_ = counts ? failed_rounds_ + 1 : 0;
  if (failed_rounds_ == 1) failing_since_ = now;
  if (counts && failed_rounds_ < kRoundsToLoss) return;
  finding_ = counts ? Finding::kLost : Finding::kUnverified;
  was_ever_lost_ |= counts;
  evidence_.clear();
  for (const auto& [result, witnesses] : failures)
    evidence_ += fmt::format("{}{} {}", evidence_.empty() ? "" : "; ", fmt::join(witnesses, ", "),
                             failureText(result));
}

}  // namespace cctl::serve
