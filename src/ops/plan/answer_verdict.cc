#include "ops/plan/answer_verdict.h"

#include <algorithm>
#include <cmath>

namespace cctl::ops {
namespace {

using protocol::Answers;

constexpr int kDefaultErrorPercent = 50;
constexpr int kLastingErrorPercent = 25;  // the default for errors that last through the whole wait
constexpr uint64_t kNoteworthyErrors = 10;
constexpr Millis kDefaultAnswerWait{10'000};
constexpr uint64_t kLeastAnswers = 20;
// Of the G-test. Chance exceeds it once in several million comparisons.
constexpr double kClearDifference = 26;
// The rate is an estimate, so a rollout also waits if it expects a few answers too few.
constexpr double kHopefulShare = 0.7;
constexpr Millis kShortestRateSpan{500};

double asNumber(uint64_t count) { return static_cast<double>(count); }
double secondsOf(Millis time) { return std::chrono::duration<double>(time).count(); }

Answers minus(const Answers& all, const Answers& part) {
  const auto rest = [](uint64_t a, uint64_t b) { return a - std::min(a, b); };
  return {rest(all.total, part.total), rest(all.errors, part.errors),
          rest(all.unavailable, part.unavailable), rest(all.succeeded, part.succeeded)};
}

double shareOf(const Answers& answers) {
  return answers.total == 0 ? 0 : std::min(1.0, asNumber(answers.errors) / asNumber(answers.total));
}

// Never 0 or 1, which no number of answers proves.
double likelyShareOf(const Answers& answers) {
  return (shareOf(answers) * asNumber(answers.total) + 1) / (asNumber(answers.total) + 2);
}

double logLikelihood(const Answers& answers, double share) {
  const double errors = shareOf(answers) * asNumber(answers.total);
  const double others = asNumber(answers.total) - errors;
  return (errors > 0 ? errors * std::log(share) : 0) +
         (others > 0 ? others * std::log1p(-share) : 0);
}

bool differClearly(const Answers& a, const Answers& b) {
  Answers both = a;
  both += b;
  return 2 * (logLikelihood(a, shareOf(a)) + logLikelihood(b, shareOf(b)) -
              logLikelihood(both, shareOf(both))) >=
         kClearDifference;
}

// Whether this part of the old answers is more like the new ones than like the other old ones.
bool sharesFailure(const Answers& part, const AnswerEvidence& evidence) {
  const Answers others = minus(evidence.old, part);
  return part.total > 0 && others.total >= kLeastAnswers &&
         logLikelihood(part, likelyShareOf(evidence.fresh)) >
             logLikelihood(part, likelyShareOf(others));
}

// Requests in progress count as good here, because errors often come sooner than answers.
bool isWorse(AnswerEvidence evidence, double limit) {
  if (evidence.fresh.total < kLeastAnswers) return false;
  evidence.fresh.total = std::max(evidence.fresh.total, evidence.fair_total);
  const double share = shareOf(evidence.fresh);
  return share > limit && share >= shareOf(evidence.old) + limit / 2 &&
         differClearly(evidence.fresh, evidence.old) && !sharesFailure(evidence.latest, evidence) &&
         !sharesFailure(evidence.beside, evidence);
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
                     noun, 100 * shareOf(answers));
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

  // Requests in progress count as failed here, because they may never get an answer.
  const double doubtful =
      shareOf({fresh.total, fresh.total - std::min(fresh.total, fresh.succeeded)});
  const double enough =
      limit.percent ? std::max(asNumber(kLeastAnswers), 10 / most) : asNumber(kLeastAnswers);
  const bool is_like_old = doubtful < shareOf(evidence.old) + lasting / 2;
  const bool is_below_limit = asNumber(fresh.total) >= 10 * enough && doubtful <= lasting;
  if (asNumber(fresh.total) >= enough && (is_like_old || is_below_limit) &&
      (!limit.time || left <= Millis(0)))
    return kGood;
  const double expected = asNumber(fresh.total) + evidence.rate * secondsOf(left);
  const bool can_decide = evidence.old.total > 0 && expected >= kHopefulShare * kLeastAnswers;
  return left > Millis(0) && can_decide ? kWait : kUnknown;
}

bool hasManyErrors(const AnswerEvidence& evidence) {
  const double share = shareOf(evidence.fresh);
  return evidence.fresh.errors >= kNoteworthyErrors &&
         (100 * share > kDefaultErrorPercent ||
          (share > shareOf(evidence.old) && differClearly(evidence.fresh, evidence.old)));
}

std::string sharesText(const Answers& fresh, const Answers& old) {
  return fmt::format("{} failed on the new instances, and {} on the old ones",
                     shareText(fresh, " requests"), shareText(old, ""));
}

void AnswerTally::takePast(const std::vector<protocol::ServerTraffic>& servers) {
  for (const protocol::ServerTraffic& server : servers)
    protocol::addRecent(fresh_.contains(server.address) ? fresh_past_ : old_past_, server.recent);
}

// The past of a proxy that answers late is of no use: it may mix both versions at one address.
void AnswerTally::take(const Counts& counts, Millis now) {
  const bool is_first = !began_;
  began_ = began_.value_or(now);
  elapsed_ = now - *began_;
  Answers& old = old_since_.emplace_back();
  for (const auto& [proxy, servers] : counts) {
    const auto [known, is_new] = totals_.try_emplace(proxy);
    if (is_first) takePast(servers);
    for (const protocol::ServerTraffic& server : servers) {
      const Answers before = std::exchange(known->second[server.address], server.total);
      if (is_new || suspended_.contains(server.address)) continue;
      const Answers added =
          server.total.total < before.total ? server.total : minus(server.total, before);
      (fresh_.contains(server.address) ? fresh_since_ : old) += added;
      fair_since_ += asNumber(added.total) * share_;
    }
  }
}

void AnswerTally::open(const Addresses& addresses, double share) {
  fresh_.insert(addresses.begin(), addresses.end());
  suspended_.clear();
  opened_at_ = old_since_.size();
  share_ = share;
  if (first_share_ == 0) first_share_ = share;
}

AnswerEvidence AnswerTally::evidence() const {
  AnswerEvidence evidence{.fresh = newestOf(fresh_past_, kLeastAnswers)};
  evidence.fresh += fresh_since_;
  for (size_t i = old_since_.size(); i-- > 0;) {
    evidence.old += old_since_[i];
    if (i >= opened_at_)
      evidence.beside += old_since_[i];
    else if (evidence.latest.total < kLeastAnswers)
      evidence.latest += old_since_[i];
  }
  // One request in a short time is no rate.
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
  if (is_sticky_) evidence.fair_total = static_cast<uint64_t>(fair_past + fair_since_);
  if (evidence.latest.total < kLeastAnswers)
    evidence.latest += newestOf(old_past_, kLeastAnswers - evidence.latest.total);
  if (!old_past_.empty()) evidence.old += old_past_.back();
  return evidence;
}

}  // namespace cctl::ops
