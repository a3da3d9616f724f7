// Compares the answers of an instance with those of its peers. Rollouts, problems and the proxies
// all decide by it. Pure.
#pragma once

#include "protocol/traffic.h"

namespace cctl::protocol {

inline constexpr uint64_t kLeastAnswers = 20;
inline constexpr uint64_t kLeastErrors = 10;  // enough if nearly all requests fail
inline constexpr int kLastingErrorPercent = 25;
inline constexpr Millis kHangsAfter{4'000};
inline constexpr uint64_t kLeastUnanswered = 2;  // one may be a slow report

struct PeerEvidence {
  Answers own{};
  Answers beside{};      // of the peers, over the seconds in which it has failed
  Answers before{};      // their last ones before that
  Answers usual{};       // all that is known of them, with those two
  Millis silent_for{0};  // it has answered none of `own` in this time
};

enum class Standing { kLikePeers, kFails, kHangs };
// It fails only if its share of errors exceeds `limit`.
Standing compareWithPeers(const PeerEvidence& evidence,
                          double limit = kLastingErrorPercent / 100.0);

// For a window that may begin before the instance did. The proxies take turns, so its peers have
// had about `requests` in its time. Any of their errors may be among those.
Answers overSameRequests(const Answers& peers, uint64_t requests);

double errorShare(const Answers& answers);
// Whether chance cannot explain the difference of their shares.
bool differClearly(const Answers& a, const Answers& b);
Answers answersWithout(const Answers& all, const Answers& part);

}  // namespace cctl::protocol
