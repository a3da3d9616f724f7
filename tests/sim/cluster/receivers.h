// The targets of the masters' alerts: a chat, an Alertmanager and a PagerDuty. They read the real
// messages, and keep the open alerts as those programs would.
#pragma once

#include <map>
#include <string>

#include "serve/alerts/alert_targets.h"
#include "sim/ops/invariants.h"

namespace cctl::opsim {

struct Cluster;

// Whether random schedules have receivers.
bool& schedulesHaveReceivers();

class Receivers {
 public:
  explicit Receivers(Cluster& cluster) : cluster_(cluster) {}

  static std::shared_ptr<const Inventory> addTargets(const Inventory& inventory);

  // `name` is chat, alertmanager or pagerduty. `how` is one of these:
  //   down      it takes no connection
  //   busy      it answers 429, with Retry-After
  //   broken    it answers 500
  //   invalid   it answers 400
  //   mute      it accepts messages, but its answers are lost
  //   restart   as down, and an Alertmanager also forgets its alerts
  void fail(const std::string& name, const std::string& how, Millis span);
  // Call it in a fiber.
  serve::AlertDelivery receive(const LeaderAlert& rule, const std::vector<serve::Alert>& alerts);
  // Ends all failures, and waits until each receiver has exactly the leader's open alerts, and a
  // person has been paged for each service of which no process runs.
  Violations checkAgreement();

 private:
  struct Notification {
    std::string severity;
    std::string service;
    std::string leader;  // that has got the answer; empty: none
  };
  struct Receiver {
    std::string failure;
    Millis fails_until{0};
    Millis wants_pause_until{0};
    std::string paused_leader;
    std::map<std::string, WallTime> open;               // until when, by ID and perhaps severity
    std::map<std::string, std::string> last_read;       // of a chat, by ID
    std::map<std::string, Notification> notifications;  // of PagerDuty: the last, by key
  };
  void notifyPerson(Receiver& pager, const std::string& key, const Json& trigger, bool is_answered);
  void accept(const std::string& name, const Json& message, bool is_answered);
  Violations findDisagreement() const;
  Violations findSilentOutages() const;
  std::string leaderRecord() const;

  Cluster& cluster_;
  std::map<std::string, Receiver> receivers_;
};

}  // namespace cctl::opsim
