// Decides which alerts fire and resolve, and puts them into the outbox. It does no I/O.
#pragma once

#include <set>

#include "serve/alerts/alert.h"
#include "serve/core/problems.h"

namespace cctl::serve {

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
  static constexpr size_t kMostPending = 5'000;

  // For the leader.
  void update(const AlertInput& input);
  // For every master, because nobody leads without a quorum.
  void watchQuorum(const AlertInput& input);
  // Continues from the stored state, and keeps the alerts that this master has not delivered.
  void adopt(AlertState stored);

  // After each attempt to send to a target. `dropped` has the alerts that were given up.
  void noteDelivery(const LeaderAlert& rule, const Result<void>& sent,
                    const std::vector<Alert>& dropped, WallTime now);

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
  };

  void takeEvent(const AlertInput& input, const ClusterEvent& event);
  void followInstances(const AlertInput& input);
  void followHosts(const AlertInput& input);
  void followProblems(const AlertInput& input);
  void reportFailovers(const AlertInput& input, OpenAlert& outage);
  void followThresholds(const AlertInput& input, const HostView& host);
  void followMembers(const AlertInput& input);
  void raise(const AlertInput& input, const std::string& key, const Condition& condition);
  void resolve(const AlertInput& input, const std::string& key);
  // Returns the targets; none if the alert is silenced.
  std::vector<std::string> send(const AlertInput& input, const Alert& alert, LeaderEvent event,
                                const Condition* lasting = nullptr);
  void queue(const Alert& alert, const std::vector<std::string>& targets);

  std::set<std::string> held_;         // open alerts that this update has confirmed or cannot judge
  std::set<std::string> failed_once_;  // targets
  std::map<std::string, WallTime> above_since_;
  std::map<std::string, WallTime> problem_since_;
  std::optional<WallTime> without_quorum_since_;
};

}  // namespace cctl::serve
