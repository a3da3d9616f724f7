// Decides whether one instance is lost, when its host has no heartbeat but is not down. It has no
// clock and does no I/O.
//
// In each round, a few witnesses try the instance. A firewall refuses a connection just as a dead
// port does, so a witness's failure counts only in two cases:
//
// - The same witness has passed a replica on a third host in the same round.
// - Its connection was accepted, and the check got no answer, unless the replica gave none either.
//
// The instance is lost after three rounds in a row in which a failure counts. One pass ends that.
#pragma once

#include <map>
#include <optional>
#include <string>

#include "base/clock.h"
#include "model/core/names.h"
#include "protocol/endpoint_probe.h"

namespace cctl::serve {

class WitnessRounds {
 public:
  enum class Finding { kNone, kAnswers, kUnverified, kLost };
  // Whom a witness has tried. A replica of another version may have another check. One on the
  // witness's own host shows whether the service is slow, but nothing about firewalls.
  enum class Tried { kInstance, kReplica, kReplicaOfOtherVersion, kOwnReplica };

  bool isDue(Millis now) const;
  // Returns the round's number. It ends with its last reply, or soon after the probes' timeout.
  int begin(size_t probes, Millis timeout, Millis now);
  // `result` is nullopt if the witness itself has failed.
  void onReply(int round, const HostName& witness, Tried tried,
               std::optional<protocol::EndpointResult> result, Millis now);
  void endLateRounds(Millis now);

  Finding finding() const { return finding_; }
  // Such as "host1, host2 got no answer in time".
  const std::string& evidence() const { return evidence_; }
  Millis failingSince() const { return failing_since_; }  // while it is lost
  bool wasEverLost() const { return was_ever_lost_; }

 private:
  struct Testimony {
    std::optional<protocol::EndpointResult> result{};
    std::optional<Tried> passed_replica{};
    bool replica_is_as_slow = false;

    bool counts() const;
  };
  struct Round {
    size_t awaited = 0;
    Millis deadline{0};
    std::map<HostName, Testimony> witnesses{};
  };
  void end(const Round& round, Millis now);

  std::map<int, Round> open_;
  int last_round_ = 0;
  std::optional<Millis> last_begin_;
  int failed_rounds_ = 0;  // in a row
  Millis failing_since_{0};
  Finding finding_ = Finding::kNone;
  std::string evidence_;
  bool was_ever_lost_ = false;
};

}  // namespace cctl::serve
