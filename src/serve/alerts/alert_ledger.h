// Decides which alerts fire and resolve, and puts them into the outbox. It does no I/O.
#pragma once

#include <set>

#include "serve/alerts/alert.h"
#include "serve/alerts/incidents.h"
#include "serve/core/problems.h"

namespace cctl::serve {

// The key of the alert that a master reaches no quorum. Its IDs begin with it.
constexpr char kQuorumLost[] = "quorum-lost";

struct AlertInput {
  const ClusterSnapshot& cluster;  // not older than the events
  std::vector<ClusterEvent> events{};
  std::vector<Silence> silences{};
  WallTime now{};
  ClusterProblems problems{};  // of `cluster`
};

class AlertLedger {
 public:
  static constexpr size_t kMostSeen = 500;

  // For the leader.
  void update(const AlertInput& input);
  // For every master, in a ledger of its own, because nobody leads without a quorum.
  void watchQuorum(const AlertInput& input);

  AlertState state;

 private:
  struct Condition {
    LeaderEvent event = LeaderEvent::kHostDown;
    std::string host{};
    std::string summary{};
    std::string detail{};
    std::string variant{};
    std::vector<std::string> instances{};
    std::string service{};
    const AlertThreshold* threshold = nullptr;
    // When the targets with `problem` get it, unless they name its event. nullopt: not now.
    std::optional<Millis> pages_after = Millis(0);
    std::string incident{};
    bool critical = false;
    ops::Remedies next{};
    std::vector<std::string> lines{};  // none: those that the open alert has
    HostNews news{};
  };

  void takeEvent(const AlertInput& input, const ClusterEvent& event);
  void followInstances(const AlertInput& input);
  Condition conditionOfInstance(const AlertInput& input, const OpenAlert& open,
                                LeaderEvent event) const;
  void followHosts(const AlertInput& input);
  void followProblems(const AlertInput& input);
  ClusterProblems alertingProblems(const AlertInput& input) const;
  void raiseProblem(const AlertInput& input, const ClusterProblem& problem);
  void describeIncident(const std::string& key, const ClusterProblems& problems);
  void endQuorumAlertsOfOthers(const AlertInput& input);
  bool hasPaged(const std::string& incident) const;
  bool hasPaged(const std::string& service, ServingLevel at_least) const;
  void followCrashes(const AlertInput& input);
  bool hasStoppedCrashing(const AlertInput& input, const ClusterProblem& problem) const;
  void endKeyBeforeRise(const AlertInput& input, const OpenAlert& open);
  void reportFailovers(const AlertInput& input, OpenAlert& outage);
  void followThresholds(const AlertInput& input, const HostView& host);
  void followMembers(const AlertInput& input);
  void raise(const AlertInput& input, const std::string& key, const Condition& condition);
  bool followSeverity(const AlertInput& input, const std::string& key, const Condition& condition);
  void completeSeverities(size_t first);
  void resolveEnded(const AlertInput& input);
  void resolve(const AlertInput& input, const std::string& key);
  // None if the alert is silenced.
  static std::vector<std::string> targetsOf(const AlertInput& input, const Alert& alert,
                                            LeaderEvent event, const Condition* lasting);
  void send(const AlertInput& input, const Alert& alert, LeaderEvent event);
  void queue(const Alert& alert, const std::vector<std::string>& targets);

  std::set<std::string> held_;  // open alerts that this update has confirmed or cannot judge
  std::map<std::string, WallTime> above_since_;
  std::map<std::string, WallTime> problem_since_;  // by incident
  std::map<std::string, WallTime> flaps_until_;    // by incident, or else by the key of the alert
  std::map<std::string, WallTime> last_critical_;  // by the key of the alert
  std::map<std::string, WallTime> last_down_;      // by service
  // By the ID of a problem: its count of crashes, and when that last changed.
  std::map<std::string, std::pair<int, WallTime>> last_crash_;
  std::optional<WallTime> without_quorum_since_;
  bool has_had_quorum_ = false;
  // When the texts of open alerts were last brought up to date. Each change costs a write.
  WallTime texts_refreshed_{};
};

}  // namespace cctl::serve
