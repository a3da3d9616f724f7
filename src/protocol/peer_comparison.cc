#include "protocol/peer_comparison.h"

#include <algorithm>
#include <cmath>

namespace cctl::protocol {
namespace {

// Of the G-test. Chance exceeds it once in several million comparisons.
constexpr double kClearDifference = 26;
constexpr double kNearlyAll = 0.9;

double totalOf(const Answers& answers) { return static_cast<double>(answers.total); }

// Never 0 or 1, which no number of answers proves.
double likelyShareOf(const Answers& answers) {
  return (errorShare(answers) * totalOf(answers) + 1) / (totalOf(answers) + 2);
}

double logLikelihood(const Answers& answers, double share) {
  const double errors = errorShare(answers) * totalOf(answers);
  const double others = totalOf(answers) - errors;
  return (errors > 0 ? errors * std::log(share) : 0) +
         (others > 0 ? others * std::log1p(-share) : 0);
}

// Whether this part of the peers' answers is more like the instance's than like their others.
bool sharesFailure(Answers part, const PeerEvidence& evidence) {
  part.total = std::max(part.total, part.errors);  // their requests may have begun earlier
  const Answers others = answersWithout(evidence.usual, part);
  return part.total > 0 && others.total >= kLeastAnswers &&
         logLikelihood(part, likelyShareOf(evidence.own)) >
             logLikelihood(part, likelyShareOf(others));
}

}  // namespace

// Requests in progress are no errors, because errors often come sooner than answers.
Standing compareWithPeers(const PeerEvidence& evidence, double limit) {
  const Answers& own = evidence.own;
  if (evidence.silent_for >= kHangsAfter && own.total >= kLeastUnanswered &&
      2 * evidence.beside.succeeded > evidence.beside.total)
    return Standing::kHangs;
  const double share = errorShare(own);
  const bool is_enough =
      own.total >= kLeastAnswers || (own.errors >= kLeastErrors && share >= kNearlyAll);
  const bool fails =
      is_enough && share > limit && share >= errorShare(evidence.usual) + limit / 2 &&
      differClearly(own, evidence.usual) && !sharesFailure(evidence.before, evidence) &&
      !sharesFailure(evidence.beside, evidence);
  return fails ? Standing::kFails : Standing::kLikePeers;
}

Answers overSameRequests(const Answers& peers, uint64_t requests) {
  const uint64_t errors = std::min(peers.errors, requests);
  return {std::min(peers.total, requests), errors, std::min(peers.unavailable, errors),
          std::min(peers.succeeded, requests - errors)};
}

double errorShare(const Answers& answers) {
  return answers.total == 0 ? 0
                            : std::min(1.0, static_cast<double>(answers.errors) / totalOf(answers));
}

bool differClearly(const Answers& a, const Answers& b) {
  Answers both = a;
  both += b;
  return 2 * (logLikelihood(a, errorShare(a)) + logLikelihood(b, errorShare(b)) -
              logLikelihood(both, errorShare(both))) >=
         kClearDifference;
}

Answers answersWithout(const Answers& all, const Answers& part) {
  const auto rest = [](uint64_t a, uint64_t b) { return a - std::min(a, b); };
  return {rest(all.total, part.total), rest(all.errors, part.errors),
          rest(all.unavailable, part.unavailable), rest(all.succeeded, part.succeeded),
          rest(all.rejected, part.rejected)};
}

}  // namespace cctl::protocol
