// Decides from the answers to visitors whether the new instances of a rollout are worse than the
// old ones. Pure.
#pragma once

#include <map>
#include <set>
#include <string>

#include "model/config/manifest.h"
#include "protocol/traffic.h"

namespace cctl::ops {

struct AnswerEvidence {
  protocol::Answers fresh{};  // the answers of the new instances
  protocol::Answers old{};    // of the others, since five minutes before the rollout
  // the old instances' last answers before the first error of a new instance
  protocol::Answers latest{};
  protocol::Answers beside{};  // their answers between the new instances' first and last error
  double rate = 0;             // requests a second that the new instances can expect
  // On a sticky route, the new instances get no old sessions, and so an unusual mix of requests.
  // Their errors then count against this number: the requests that an even spread would have given
  // them.
  uint64_t fair_total = 0;
  // How long a new instance has left requests unanswered. It stays 0 if the old ones are slow too,
  // as with long polls.
  Millis hanging_for{0};
  // The old version accepts a GET of a route's path, and the new one rejects it.
  bool rejects_route = false;
};

enum class AnswerVerdict {
  kWait,
  kUnknown,  // waiting would not decide it; a later wave may
  kGood,
  kUnavailable,  // worse, but through the program's own 503
  kWorse,
  kHangs,
  kRejects,  // every answer is a 4xx, as with a host name that the program does not accept
};
// `waited` is the time that the rollout has waited for answers so far.
AnswerVerdict judgeAnswers(const AnswerEvidence& evidence, const ErrorLimit& limit, Millis waited);
// Whether every answer of the new instances is a 4xx. A scanner on a quiet site causes that too.
bool rejectsAll(const AnswerEvidence& evidence);
// Whether an operator should hear of the new instances' errors, although the rollout goes on.
bool hasManyErrors(const AnswerEvidence& evidence);

// "3 of 40 requests (7.5%) failed on the new instances, and 0 of 200 (0%) on the old ones"
std::string sharesText(const protocol::Answers& fresh, const protocol::Answers& old);

// Sorts the counts of the proxies into evidence. Addresses are those of ServerTraffic.
class AnswerTally {
 public:
  using Addresses = std::set<std::string>;
  using Counts = std::map<HostName, std::vector<protocol::ServerTraffic>>;  // by proxy

  // `fresh` are the addresses of new instances that an earlier command has started, such as a
  // canary.
  explicit AnswerTally(Addresses fresh = {}, bool is_sticky = false)
      : fresh_(std::move(fresh)), is_sticky_(is_sticky) {}

  // Adds one reading of the proxies' counters. A proxy may be missing. `now` is the time since any
  // fixed moment.
  void take(const Counts& counts, Millis now);
  // Ignores these addresses until the next open(), because both versions may answer there.
  void suspend(Addresses addresses) { suspended_ = std::move(addresses); }
  // New instances answer at these addresses from now on. They and the earlier ones get `share` of
  // the requests.
  void open(const Addresses& addresses, double share);
  AnswerEvidence evidence() const;

 private:
  void takePast(const std::vector<protocol::ServerTraffic>& servers);
  Millis freshSilence() const;
  bool wereOldPrompt() const;

  Addresses fresh_;
  bool is_sticky_;
  Addresses suspended_;
  std::map<HostName, std::map<std::string, protocol::Answers>> totals_;
  protocol::RecentAnswers fresh_past_;
  protocol::RecentAnswers old_past_;
  protocol::Answers fresh_since_;
  std::vector<protocol::Answers> old_since_;  // one for each take()
  // the first and the last take() with an error of a new instance
  std::optional<std::pair<size_t, size_t>> failed_in_;
  Millis hanging_for_{0};
  uint64_t old_in_progress_ = 0;  // at the first take()
  struct FirstRequest {           // to a new instance
    Millis at;
    size_t take;
    bool failed_at_once = false;
  };
  std::optional<FirstRequest> first_request_;
  double share_ = 0;
  double first_share_ = 0;
  double fair_since_ = 0;
  std::optional<Millis> began_;
  Millis elapsed_{0};
};

}  // namespace cctl::ops
