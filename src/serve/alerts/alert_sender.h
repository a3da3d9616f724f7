// Sends the alerts of a master. Each target has a thread of its own while it is being sent to, so a
// slow receiver delays nothing else.
#pragma once

#include "serve/alerts/alert_ledger.h"
#include "serve/alerts/alert_queue.h"
#include "serve/alerts/deploy_events.h"
#include "serve/core/cluster_access.h"
#include "serve/core/job_queue.h"

namespace cctl::serve {

class AlertSender final : private ops::EventSink {
 public:
  // `cluster` must outlive this.
  explicit AlertSender(ClusterAccess& cluster);
  ~AlertSender() override;

 private:
  void turn();
  [[nodiscard]] Result<void> lead(AlertInput& input);
  void dispatch(const std::shared_ptr<const Inventory>& inventory);
  void deliver(const Inventory& inventory, const LeaderAlert& rule, std::vector<Alert> alerts);
  void store();
  void showOpenAlerts(const MasterView& master);
  void refreshSecrets();
  void onEvent(const ops::OpEvent& /*event*/) override {}

  ClusterAccess& cluster_;
  CancelToken stopping_;
  const WallTime started_ = SystemClock().wall();

  // Only turn() uses these.
  uint64_t term_ = 0;  // in which the state was loaded
  uint64_t last_event_ = 0;
  Deadline next_reading_ = Deadline::in(Millis(0));
  Deadline next_history_ = Deadline::in(Millis(0));
  DeployEvents deploys_;
  SummaryCache summaries_{cluster_.model()};
  AlertState stored_;
  std::vector<Silence> silences_;
  std::string last_problem_;
  std::shared_ptr<const Inventory> secrets_for_;

  std::mutex mutex_;
  AlertLedger ledger_;
  std::map<std::string, AlertQueue> queues_;
  SecretValues secrets_;  // kept, because their hosts may be gone when an alert is due

  JobQueue jobs_{256};
  std::unique_ptr<ops::Ticker> ticker_;
};

}  // namespace cctl::serve
