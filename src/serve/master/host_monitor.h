// Runs the failure detector, and keeps the registers `down/H` and the brake in step with it.
#pragma once

#include "ops/core/snapshot.h"
#include "ops/state/supervision.h"
#include "serve/decide/detector.h"
#include "serve/master/master_context.h"

namespace cctl::serve {

// The facts on which failovers are decided.
struct Losses {
  std::map<HostName, ops::Loss> hosts;  // that are down, also in the registry
  bool may_move = false;                // neither paused nor braked, and no mass loss is emerging
};

// The hosts that have no heartbeat, but are not down.
struct UnheardHosts {
  std::map<HostName, std::vector<HostName>> witnesses;  // of each
  bool is_braked = false;  // for their instances, the brake counts every host that is not up
};

// Thread-safe.
class HostMonitor {
 public:
  explicit HostMonitor(const MasterContext& context) : context_(context) {}

  void configure(const Inventory& inventory);
  void tick();
  void restartTimers();
  // Reads the marks and the failover switch soon.
  void refresh();

  void onHeard(const HostName& host);
  void onSession(const ops::HostConnection& connection);
  void onDialFailed(const HostName& host, const Error& error);

  Losses losses() const;
  UnheardHosts unheard() const;

 private:
  struct SshAddress {
    std::string address;
    int port = 22;
  };

  void send(const WitnessProbe& probe);
  void apply(const HostVerdict& verdict);
  void poll();
  [[nodiscard]] Result<void> readMarks();
  void readDrained();
  void settleMarkSoon(const HostName& host);
  void settleMark(const HostName& host);
  void followSettledMarks();
  void updateBrake();
  void revisitServicesOn(const std::set<HostName>& hosts);
  std::set<HostName> hostsIn(std::initializer_list<HostState> states) const;

  const MasterContext& context_;
  Millis next_ping_{0};  // only tick() uses it

  mutable std::mutex mutex_;
  Detector detector_;
  std::vector<HostName> hosts_;
  std::map<HostName, SshAddress> addresses_;
  std::set<HostName> marked_;
  std::set<HostName> newly_settled_;             // whose services are yet to be visited
  std::map<HostName, HostState> last_verdicts_;  // other than kSuspect
  ops::FailoverSwitch switch_;
  std::set<HostName> drained_;
  bool may_move_ = false;
  bool is_braked_ = false;                  // also by losses that are still emerging
  Millis released_at_ = Millis::min() / 2;  // the failover delays start again then
};

}  // namespace cctl::serve
