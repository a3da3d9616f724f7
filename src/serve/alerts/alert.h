// Alerts, and what the leader stores about them in the registers `alerts` and `silences`.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "registry/register.h"
#include "serve/core/cluster_model.h"

namespace cctl::serve {

struct Alert {
  std::string id{};  // the same in every delivery, and in the message that resolves it
  std::string event{};
  std::string host{};
  std::string service{};
  std::string text{};
  WallTime at{};
  bool resolved = false;
  std::vector<std::string> lines{};  // the output before a crash; see alert_lines.h
  bool critical = false;
  bool had_other_severity = false;  // under which Alertmanager may still have it
  int rises = 0;                    // how often it has turned critical after it was sent

  std::string_view severity() const;  // "critical", "warning", or "info" for good news
  bool isOneTimeEvent() const;        // such as a crash: no condition follows that could end
  bool operator==(const Alert&) const = default;
};

// What the alert of a host has reported beside its state. A change is reported again.
struct HostNews {
  bool has_unanswered = false;  // an instance there answers no witness
  bool failover_has_failed = false;
  bool operator==(const HostNews&) const = default;
};

// A condition that has not ended yet.
struct OpenAlert {
  Alert alert{};                        // its text is a short summary
  std::string variant{};                // of a host: its state. A change is reported again.
  std::vector<std::string> notified{};  // the targets that should have it
  // Of a host: its instances that may fail over. Of an instance: itself.
  std::vector<std::string> instances{};
  std::string incident{};  // for which it has paged; see incidents.h
  Millis stable_after{0};  // it has been flapping, so it must stay away this long to be resolved
  std::optional<WallTime> ended{};  // when it last went away
  std::string message{};            // the whole text of its last message
  // The targets that have accepted it, and whether as critical.
  std::map<std::string, bool> accepted{};
  HostNews news{};

  Alert lastMessage() const;
  bool operator==(const OpenAlert&) const = default;
};

struct PendingAlert {
  Alert alert{};
  std::vector<std::string> targets{};  // that have not accepted it yet
  // Of a message that resolves an alert: the targets that have accepted that alert.
  std::vector<std::string> holders{};
  WallTime not_before{};
  int dropped = 0;  // of the event kUndeliveredEvent: the number of alerts that it reports
  bool operator==(const PendingAlert&) const = default;
};

// A target that has not accepted its last messages.
struct FailingTarget {
  std::string name{};
  std::string error{};
  WallTime since{};
  int dropped = 0;  // only leaders up to 0.10.0 set it
  bool operator==(const FailingTarget&) const = default;
};

// One value, so that a successor never finds an event that is handled but not queued.
struct AlertState {
  WallTime floor{};                        // events up to this time are handled
  std::map<std::string, WallTime> seen{};  // later events that are handled, by id
  std::map<std::string, OpenAlert> open{};
  std::vector<PendingAlert> outbox{};
  std::map<std::string, FailingTarget> failing{};  // by targetKey()
  bool operator==(const AlertState&) const = default;
};

// The state of a cluster that never had alerts starts at `now`.
[[nodiscard]] Result<AlertState> readAlertState(registry::Registers& registers, WallTime now,
                                                uint64_t* revision = nullptr);
// With one view of the event kUndeliveredEvent for each failing target.
std::vector<AlertView> openAlertsOf(const AlertState& state);
// Writes only if the register still has that revision. A state that exceeds a register loses its
// lines, its past events, its long texts, and only then open alerts.
[[nodiscard]] Result<protocol::RegisterWriteReply> writeAlertState(registry::Registers& registers,
                                                                   AlertState state,
                                                                   uint64_t revision);

// An empty matcher matches everything.
struct Silence {
  std::string id{};
  std::string event{};
  std::string host{};
  std::string service{};
  WallTime until{};
  std::string by{};
  std::string reason{};

  bool covers(const Alert& alert, WallTime now) const;
};
Json silenceJson(const Silence& silence);
// Both leave out those that have expired.
[[nodiscard]] Result<std::vector<Silence>> readSilences(registry::Registers& registers,
                                                        WallTime now);
[[nodiscard]] Result<void> updateSilences(
    registry::Registers& registers, WallTime now,
    const std::function<Result<void>(std::vector<Silence>&)>& change);

}  // namespace cctl::serve
