#include "ops/ingress/answer_verdict.h"

#include <algorithm>

#include "protocol/peer_comparison.h"

namespace cctl::ops {
namespace {

using protocol::Answers;
using protocol::errorShare;
using protocol::kLastingErrorPercent;
using protocol::kLeastAnswers;

constexpr int kDefaultErrorPercent = 50;
constexpr Millis kDefaultAnswerWait{10'000};
constexpr Millis kLongestAnswerWait{30'000};  // while the new instances have had no good answer
// How long an instance must hang to count as failed. That is longer than a proxy sets it aside, so
// it has had a second chance.
constexpr Millis kHangsForGood{45'000};
// A rollout waits if it expects this share of the answers that it needs, because the rate is only
// an estimate.
constexpr double kHopefulShare = 0.7;
constexpr Millis kShortestRateSpan{500};
constexpr uint64_t kLeastOutageErrors = 4;

double asNumber(uint64_t count) { return static_cast<double>(count); }
double secondsOf(Millis time) { return std::chrono::duration<double>(time).count(); }

uint64_t inProgress(const Answers& answers) {
  return answers.total - std::min(answers.total, answers.succeeded + answers.errors);
}

bool isWorse(const AnswerEvidence& evidence, double limit) {
  Answers fresh = evidence.fresh;
  fresh.total = std::max(fresh.total, evidence.fair_total);
  return protocol::compareWithPeers({.own = fresh,
                                     .beside = evidence.beside,
                                     .before = evidence.latest,
                                     .usual = evidence.old},
                                    limit) == protocol::Standing::kFails;
}

// Whether the new instances may be failing every request. A quiet site needs longer to show enough
// errors, but a few good answers rule that out.
bool mayAllFail(const AnswerEvidence& evidence, Millis waited) {
  const Answers& fresh = evidence.fresh;
  const Millis left = kLongestAnswerWait - waited;
  return left > Millis(0) && fresh.succeeded == 0 && fresh.errors < kLeastAnswers &&
         (fresh.total > 0 || waited < kDefaultAnswerWait) &&
         100 * errorShare(evidence.old) < kLastingErrorPercent &&
         asNumber(fresh.total) + evidence.rate * secondsOf(left) >= protocol::kLeastErrors;
}

AnswerEvidence withoutUnavailable(AnswerEvidence evidence) {
  for (Answers* answers : {&evidence.fresh, &evidence.old, &evidence.latest, &evidence.beside})
    answers->errors -= std::min(answers->errors, answers->unavailable);
  return evidence;
}

// The shortest window with enough answers, or else the longest.
Answers newestOf(const protocol::RecentAnswers& recent, uint64_t enough) {
  for (const Answers& window : recent)
    if (window.total >= enough) return window;
  return recent.empty() ? Answers() : recent.back();
}

std::string shareText(const Answers& answers, std::string_view noun) {
  return fmt::format("{} of {}{} ({:.3g}%)", std::min(answers.errors, answers.total), answers.total,
                     noun, 100 * errorShare(answers));
}

}  // namespace

AnswerVerdict judgeAnswers(const AnswerEvidence& evidence, const ErrorLimit& limit, Millis waited) {
  using enum AnswerVerdict;
  const Answers& fresh = evidence.fresh;
  const Millis left = limit.time.value_or(kDefaultAnswerWait) - waited;
  const double lasting = limit.percent.value_or(kLastingErrorPercent) / 100.0;
  const double most =
      left > Millis(0) ? limit.percent.value_or(kDefaultErrorPercent) / 100.0 : lasting;
  if (isWorse(limit.percent ? evidence : withoutUnavailable(evidence), most)) return kWorse;
  if (2 * fresh.unavailable >= fresh.errors && isWorse(evidence, most)) return kUnavailable;
  if (evidence.hanging_for > Millis(0))
    return evidence.hanging_for < kHangsForGood ? kWait : kHangs;
  if (evidence.rejects_route && rejectsAll(evidence)) {
    if (waited < limit.time.value_or(kLongestAnswerWait)) return kWait;
    if (fresh.rejected >= kLeastAnswers) return kRejects;
  }

  // Requests in progress count as failed here, because they may never get an answer.
  const double doubtful =
      errorShare({fresh.total, fresh.total - std::min(fresh.total, fresh.succeeded)});
  const double enough =
      limit.percent ? std::max(asNumber(kLeastAnswers), 10 / most) : asNumber(kLeastAnswers);
  const bool is_like_old = doubtful < errorShare(evidence.old) + lasting / 2;
  const bool is_below_limit = asNumber(fresh.total) >= 10 * enough && doubtful <= lasting;
  if (asNumber(fresh.total) >= enough && (is_like_old || is_below_limit) &&
      (!limit.time || left <= Millis(0)))
    return kGood;
  const double expected = asNumber(fresh.total) + evidence.rate * secondsOf(left);
  const bool can_decide = (left > Millis(0) && expected >= kHopefulShare * kLeastAnswers) ||
                          ((!limit.time || left > Millis(0)) && mayAllFail(evidence, waited));
  return evidence.old.total > 0 && can_decide ? kWait : kUnknown;
}

bool rejectsAll(const AnswerEvidence& evidence) {
  return evidence.fresh.rejected >= protocol::kLeastErrors &&
         evidence.fresh.rejected == evidence.fresh.succeeded &&
         evidence.old.succeeded >= kLeastAnswers;
}

bool hasManyErrors(const AnswerEvidence& evidence) {
  const double share = errorShare(evidence.fresh);
  return evidence.fresh.errors >= protocol::kLeastErrors &&
         (100 * share > kDefaultErrorPercent ||
          (share > errorShare(evidence.old) && differClearly(evidence.fresh, evidence.old)));
}

std::string sharesText(const Answers& fresh, const Answers& old) {
  return fmt::format("{} failed on the new instances, and {} on the old ones",
                     shareText(fresh, " requests"), shareText(old, ""));
}

void AnswerTally::takePast(const std::vector<protocol::ServerTraffic>& servers) {
  for (const protocol::ServerTraffic& server : servers) {
    const bool is_fresh = fresh_.contains(server.address);
    protocol::addRecent(is_fresh ? fresh_past_ : old_past_, server.recent);
    if (!is_fresh && !server.recent.empty()) old_in_progress_ += inProgress(server.total);
  }
}

// Whether the old instances answered quickly. The requests in progress, divided by their rate, give
// the mean time of an answer.
bool AnswerTally::wereOldPrompt() const {
  double rate = 0;
  for (size_t i = 0; i < std::min(old_past_.size(), protocol::kAnswerWindows.size()); ++i)
    rate = std::max(rate, asNumber(old_past_[i].total) / secondsOf(protocol::kAnswerWindows[i]));
  return asNumber(old_in_progress_) <= rate * secondsOf(kHangsForGood) / 3;
}

// How long the new instances have answered nothing. A proxy detects a hang only beside a peer that
// answers, so this compares with the old instances' past instead.
Millis AnswerTally::freshSilence() const {
  if (!first_request_ || first_request_->failed_at_once || fresh_since_.succeeded > 0 ||
      inProgress(fresh_since_) < protocol::kLeastUnanswered)
    return Millis(0);
  Answers beside;
  for (size_t i = first_request_->take; i < old_since_.size(); ++i) beside += old_since_[i];
  if (beside.total < protocol::kLeastUnanswered) beside = newestOf(old_past_, kLeastAnswers);
  return 2 * beside.succeeded > beside.total ? elapsed_ - first_request_->at : Millis(0);
}

// A proxy's earlier counts are used only at the first reading. Later, they may mix both versions at
// one address.
void AnswerTally::take(const Counts& counts, Millis now) {
  const bool is_first = !began_;
  began_ = began_.value_or(now);
  elapsed_ = now - *began_;
  const size_t index = old_since_.size();
  Answers& old = old_since_.emplace_back();
  const uint64_t errors_before = fresh_since_.errors;
  hanging_for_ = Millis(0);
  for (const auto& [proxy, servers] : counts) {
    const auto [known, is_new] = totals_.try_emplace(proxy);
    if (is_first) takePast(servers);
    for (const protocol::ServerTraffic& server : servers) {
      const Answers before = std::exchange(known->second[server.address], server.total);
      if (fresh_.contains(server.address))
        hanging_for_ = std::max(hanging_for_, server.hanging_for);
      if (is_new || suspended_.contains(server.address)) continue;
      const Answers added =
          server.total.total < before.total ? server.total : answersWithout(server.total, before);
      (fresh_.contains(server.address) ? fresh_since_ : old) += added;
      fair_since_ += asNumber(added.total) * share_;
    }
  }
  if (fresh_since_.errors > errors_before)
    failed_in_ = {failed_in_ ? failed_in_->first : index, index};
  if (!first_request_ && fresh_since_.total > 0) first_request_ = FirstRequest{elapsed_, index};
  if (first_request_ && elapsed_ - first_request_->at < protocol::kHangsAfter)
    first_request_->failed_at_once = fresh_since_.errors > 0;
}

void AnswerTally::open(const Addresses& addresses, double share) {
  fresh_.insert(addresses.begin(), addresses.end());
  suspended_.clear();
  share_ = share;
  if (first_share_ == 0) first_share_ = share;
}

AnswerEvidence AnswerTally::evidence() const {
  AnswerEvidence evidence{.fresh = newestOf(fresh_past_, kLeastAnswers)};
  if (wereOldPrompt()) evidence.hanging_for = std::max(hanging_for_, freshSilence());
  const Answers fresh_past = evidence.fresh;
  evidence.fresh += fresh_since_;
  const auto [first, last] = failed_in_.value_or(std::pair(old_since_.size(), old_since_.size()));
  for (size_t i = old_since_.size(); i-- > 0;) {
    evidence.old += old_since_[i];
    if (first <= i && i <= last)
      evidence.beside += old_since_[i];
    else if (i < first && evidence.latest.total < kLeastAnswers)
      evidence.latest += old_since_[i];
  }
  // A rate needs more than one request, or a longer time.
  const uint64_t seen = evidence.old.total + fresh_since_.total;
  double rate = seen < 2 ? 0 : asNumber(seen) / secondsOf(std::max(elapsed_, kShortestRateSpan));
  protocol::RecentAnswers past = old_past_;
  protocol::addRecent(past, fresh_past_);
  for (size_t i = 0; i < std::min(past.size(), protocol::kAnswerWindows.size() - 1); ++i)
    rate = std::max(rate, asNumber(past[i].total) / secondsOf(protocol::kAnswerWindows[i]));
  evidence.rate = rate * share_;
  const auto window = static_cast<size_t>(
      std::ranges::find(fresh_past_, newestOf(fresh_past_, kLeastAnswers)) - fresh_past_.begin());
  const double fair_past = fresh_past_.empty() ? 0 : asNumber(past[window].total) * first_share_;
  if (fresh_past.errors > 0 && window < old_past_.size() && first_share_ > 0)
    evidence.beside += overSameRequests(
        old_past_[window],
        static_cast<uint64_t>(asNumber(fresh_past.total) * (1 / first_share_ - 1)));
  if (is_sticky_) evidence.fair_total = static_cast<uint64_t>(fair_past + fair_since_);
  // Add no older answers if the old instances have just begun to fail, because those would hide
  // that.
  const bool is_outage =
      evidence.latest.errors >= kLeastOutageErrors && evidence.latest.succeeded == 0;
  if (evidence.latest.total < kLeastAnswers && !is_outage)
    evidence.latest += newestOf(old_past_, kLeastAnswers - evidence.latest.total);
  if (!old_past_.empty()) evidence.old += old_past_.back();
  return evidence;
}

}  // namespace cctl::ops
