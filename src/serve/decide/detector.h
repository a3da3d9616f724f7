// Decides from heartbeats and witnesses whether hosts are down. It has no clock and does no I/O.
#pragma once

#include <algorithm>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "protocol/watch.h"
#include "serve/core/cluster_model.h"
#include "serve/decide/probe_window.h"

namespace cctl::serve {

// How far this master's own attempt to connect got.
// kNotBooted: no shim has run there since the host booted.
enum class Contact { kNone, kRefused, kLoginFailed, kNoShim, kNotBooted };

// Asks the witness's shim to fetch the SSH banner of the suspect.
struct WitnessProbe {
  HostName suspect;
  HostName witness;
  Millis sent{0};
};

struct HostVerdict {
  HostName host;
  HostState state = HostState::kUp;
  std::string reason;
};

struct DetectorActions {
  std::vector<WitnessProbe> probes;
  std::vector<HostVerdict> verdicts;  // changes only
  Millis stalled{0};  // the time since the last tick, if that made the timers restart
};

// Times are on one monotonic clock. Call tick() several times a second.
class Detector {
 public:
  static constexpr size_t kWitnesses = 3;
  static constexpr Millis kLateTick{1'000};

  void configure(const std::vector<HostName>& hosts, Millis down_after, Millis now);
  Millis pingInterval() const;
  Millis probeTimeout() const;

  void onHeard(const HostName& host, Millis now);
  // A new session: witnesses must prove again that they reach the host.
  void onSession(const HostName& host);
  void onContact(const HostName& host, Contact contact, const std::string& error, Millis now);
  void onProbe(const WitnessProbe& probe, protocol::WitnessResult result, Millis now);
  // Discards all timers and verdicts of "down", because this master may have been the deaf one.
  void restart(Millis now);
  DetectorActions tick(Millis now);

  HostState state(const HostName& host) const;
  // Hosts that are up. Those that are known to reach it come first.
  std::vector<HostName> witnessesOf(const HostName& name) const;
  // The host itself has confirmed it.
  bool runsNothing(const HostName& host) const;
  // Since the last heartbeat or restart.
  Millis silence(const HostName& host, Millis now) const;

 private:
  struct Watched {
    HostState state = HostState::kConnecting;
    bool is_heard = false;  // since the last restart
    Millis heard{0};
    Millis quiet_from{0};  // a heartbeat; or a little after any other sign of life
    Millis next_probe{0};
    Millis next_login{0};  // until then, this master does not ask, so silence means nothing
    HostState answer = HostState::kSuspect;  // what the last sign of life meant
    Contact contact = Contact::kNone;
    std::string error;
    std::set<HostName> proven;  // witnesses whose probe worked while the host was healthy
    std::set<HostName> tried;
    std::set<HostName> found_silent;  // proven witnesses, since `quiet_from`
    size_t retries = 0;               // of unproven witnesses, since it last had enough
    std::optional<Millis> next_retry;

    Millis quietFor(Millis now) const { return now - std::max(quiet_from, next_login); }
  };

  Millis suspectAfter() const;
  Millis downAfter() const;
  static void noteAnswer(Watched& host, HostState meaning, Millis now);
  HostVerdict judge(const HostName& name, const Watched& host, Millis now) const;
  std::vector<HostName> candidates(const HostName& suspect, const std::set<HostName>& but,
                                   size_t most) const;
  size_t usableWitnesses(const Watched& host) const;
  void qualify(Millis now, DetectorActions& actions);
  std::vector<HostName> retry(const HostName& name, Watched& host, size_t missing,
                              Millis now) const;
  void question(const HostName& name, Watched& host, Millis now, DetectorActions& actions) const;

  std::map<HostName, Watched> hosts_;
  std::vector<HostName> order_;
  ProbeWindow window_;
  bool has_backlog_ = false;  // of hosts that wait for room in the window
  Millis down_after_{3'000};
  Millis last_tick_{0};
};

}  // namespace cctl::serve
