// Sends the alerts of a master. Each target has a thread of its own while it is being sent to, so a
// slow receiver delays nothing else.
#pragma once

#include <functional>
#include <mutex>

#include "serve/alerts/alert_ledger.h"
#include "serve/alerts/alert_queue.h"
#include "serve/alerts/deploy_events.h"
#include "serve/core/cluster_access.h"
#include "serve/core/master_runtime.h"

namespace cctl::serve {

class AlertSender final : private ops::EventSink {
 public:
  using Deliver = std::function<decltype(deliverAlerts)>;

  // `cluster` must outlive this. The simulator replaces the other two.
  explicit AlertSender(ClusterAccess& cluster, MasterRuntime runtime = {},
                       Deliver deliver = deliverAlerts);
  ~AlertSender() override;

 private:
  struct Source {
    AlertLedger ledger;
    std::map<std::string, AlertQueue> queues;  // by targetKey()
  };
  struct Message {
    std::shared_ptr<const Inventory> inventory;
    const LeaderAlert* rule = nullptr;  // in that inventory
    std::vector<Alert> alerts;
    std::optional<uint64_t> term;  // in which alone it may be sent
  };

  void postTurn(Millis delay);
  void turn();
  [[nodiscard]] Result<void> lead(AlertInput& input);
  [[nodiscard]] Result<void> beginTerm(uint64_t term);
  // False if another master has written the state.
  bool store();
  bool holdsLease(uint64_t term);
  void dispatch(Source& source, const std::shared_ptr<const Inventory>& inventory,
                std::optional<uint64_t> term);
  AlertQueue::Offer offerFor(AlertState& state, const LeaderAlert& rule, bool leads) const;
  void deliver(Source& source, Message message);
  // Returns the number of past events that it has dropped.
  size_t record(Source& source, const Message& message, const AlertDelivery& delivery);
  void showOpenAlerts(const MasterView& master);
  void refreshSecrets();
  void onEvent(const ops::OpEvent& /*event*/) override {}

  ClusterAccess& cluster_;
  const MasterRuntime runtime_;
  const Deliver deliver_;
  CancelToken stopping_;
  const WallTime started_ = runtime_.clock->wall();

  // Only turn() uses these.
  uint64_t term_ = 0;  // in which the state was loaded
  uint64_t last_event_ = 0;
  Millis next_reading_{0};
  Millis next_history_{0};
  DeployEvents deploys_;
  SummaryCache summaries_{cluster_.model()};
  std::optional<AlertState> stored_;      // by this master, in this term
  uint64_t revision_ = 0;                 // of the register, as last seen
  std::optional<uint64_t> own_revision_;  // of this master's last write
  std::vector<Silence> silences_;
  std::string last_problem_;
  std::shared_ptr<const Inventory> secrets_for_;

  std::mutex mutex_;      // guards what follows
  Source of_cluster_;     // the leader stores these alerts, and only it sends them
  Source of_master_;      // the alert that this master reaches no quorum
  SecretValues secrets_;  // kept, because their hosts may be gone when an alert is due

  const std::unique_ptr<Jobs> jobs_;
};

}  // namespace cctl::serve
