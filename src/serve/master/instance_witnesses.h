// Has witnesses try the instances on hosts that have no heartbeat, but are not down: the shim
// hangs, or the host refuses this master. Only the leader does that. decide/witness_rounds.h has
// the rules.
#pragma once

#include <map>
#include <memory>
#include <mutex>
#include <vector>

#include "serve/decide/witness_check.h"
#include "serve/decide/witness_rounds.h"
#include "serve/master/host_monitor.h"
#include "serve/master/obstacle_record.h"

namespace cctl::serve {

// Thread-safe, but only one thread may call tick().
class InstanceWitnesses {
 public:
  InstanceWitnesses(const MasterContext& context, HostMonitor& hosts, ObstacleRecord& obstacles)
      : context_(context), hosts_(hosts), obstacles_(obstacles) {}

  void tick();
  ops::Witnessed findingsOf(const ServiceName& service) const;

 private:
  struct Suspect {
    Endpoint endpoint;
    WitnessCheck check;
    WitnessRounds rounds{};
    size_t turn = 0;                 // chooses the replicas to compare it with
    WitnessRounds::Finding shown{};  // to the reconciler
  };
  using Suspects = std::map<Placed, std::shared_ptr<Suspect>>;
  struct Question {
    std::shared_ptr<Suspect> suspect;
    Session witness;
    WitnessRounds::Tried tried;
    protocol::EndpointProbeRequest request;
    int round = 0;
  };

  Suspects findSuspects(const ClusterSnapshot& cluster, const UnheardHosts& unheard) const;
  std::vector<Question> beginRound(const ClusterSnapshot& cluster,
                                   const std::shared_ptr<Suspect>& suspect,
                                   const std::vector<HostName>& witnesses) const;
  void ask(const Question& question);

  const MasterContext& context_;
  HostMonitor& hosts_;
  ObstacleRecord& obstacles_;
  Millis next_tick_{0};
  bool was_braked_ = false;

  mutable std::mutex mutex_;  // also guards each Suspect
  Suspects suspects_;
};

}  // namespace cctl::serve
