#include "serve/alerts/alert_sender.h"

#include <algorithm>

#include "base/append.h"
#include "base/text.h"
#include "model/render/secret_uses.h"
#include "serve/alerts/alert_lines.h"
#include "serve/alerts/alert_targets.h"

namespace cctl::serve {
namespace {

constexpr Millis kTurnEvery{250};
constexpr Millis kReadAlertsEvery{3'000};  // by a master that does not lead
constexpr Millis kReadHistoriesEvery{3'000};

}  // namespace

AlertSender::AlertSender(ClusterAccess& cluster) : cluster_(cluster) {
  ticker_ = ops::systemRuntime().every(kTurnEvery, [this] {
    turn();
    return true;
  });
}

AlertSender::~AlertSender() {
  stopping_.cancel();
  ticker_.reset();
  jobs_.stop();
}

void AlertSender::turn() {
  ClusterModel& model = cluster_.model();
  if (model.inventory()->leader_alerts.empty()) return model.setAlerts({});
  const MasterView master = model.master();
  const bool leads = master.leads && master.has_quorum && master.loaded;
  if (master.term != term_) last_event_ = 0;
  std::vector<ClusterEvent> events;
  if (leads) events = model.eventsAfter(last_event_);
  const std::shared_ptr<const ClusterSummary> summary = leads ? summaries_.current() : nullptr;
  const std::shared_ptr<const ClusterSnapshot> snapshot =
      summary ? summary->snapshot : model.snapshot();
  if (master.loaded && std::exchange(secrets_for_, snapshot->inventory) != snapshot->inventory)
    jobs_.post("secrets", Millis(0), [this] { refreshSecrets(); });
  AlertInput input{*snapshot, std::move(events), silences_, SystemClock().wall()};
  if (summary) input.problems = currentProblems(*summary);
  {
    const std::lock_guard lock(mutex_);
    ledger_.watchQuorum(input);
  }
  const Result<void> led =
      leads && snapshot->master.term == master.term ? lead(input) : Result<void>();
  const std::string problem = led || led.error().code == Code::kNoQuorum ? "" : led.error().message;
  if (std::exchange(last_problem_, problem) != problem && !problem.empty())
    cluster_.log("alerts: " + problem);
  dispatch(snapshot->inventory);
  if (leads && led) store();
  showOpenAlerts(master);
}

void AlertSender::showOpenAlerts(const MasterView& master) {
  if (master.leads && master.term == term_) {
    std::unique_lock lock(mutex_);
    std::vector<AlertView> open = openAlertsOf(ledger_.state);
    lock.unlock();
    return cluster_.model().setAlerts(std::move(open));
  }
  if (!master.has_quorum || !master.loaded || !next_reading_.passed()) return;
  next_reading_ = Deadline::in(kReadAlertsEvery);
  if (const auto stored = readAlertState(cluster_.registers(), started_))
    cluster_.model().setAlerts(openAlertsOf(*stored));
}

Result<void> AlertSender::lead(AlertInput& input) {
  CCTL_TRY(input.silences, readSilences(cluster_.registers(), input.now));
  silences_ = input.silences;
  const bool is_new_term = input.cluster.master.term != term_;
  if (is_new_term) {
    CCTL_TRY(stored_, readAlertState(cluster_.registers(), started_));
    term_ = input.cluster.master.term;
    deploys_ = {};
  }
  if (!input.events.empty()) last_event_ = input.events.back().id;
  if (next_history_.passed()) {
    next_history_ = Deadline::in(kReadHistoriesEvery);
    appendTo(input.events,
             deploys_.poll(cluster_.registers(), *input.cluster.inventory, input.now));
  }
  const std::lock_guard lock(mutex_);
  if (is_new_term) {
    ledger_.adopt(stored_);
    stored_ = {};  // a first floor must be stored too
  }
  ledger_.update(input);
  return {};
}

// A failure is repeated at the next turn.
void AlertSender::store() {
  std::unique_lock lock(mutex_);
  if (ledger_.state == stored_) return;
  AlertState state = ledger_.state;
  lock.unlock();
  if (writeAlertState(cluster_.registers(), state)) stored_ = std::move(state);
}

void AlertSender::dispatch(const std::shared_ptr<const Inventory>& inventory) {
  const std::lock_guard lock(mutex_);
  std::vector<PendingAlert>& outbox = ledger_.state.outbox;
  std::set<std::string> known;
  for (const LeaderAlert& rule : inventory->leader_alerts) {
    const std::string key = targetKey(rule);
    known.insert(key);
    std::vector<Alert> alerts =
        queues_.try_emplace(key, key).first->second.take(outbox, ops::systemRuntime().sinceBoot());
    if (alerts.empty()) continue;
    jobs_.post(key, Millis(0), [this, inventory, target = &rule, due = std::move(alerts)] {
      deliver(*inventory, *target, due);
    });
  }
  for (PendingAlert& pending : outbox)
    std::erase_if(pending.targets, [&](const std::string& key) { return !known.contains(key); });
  std::erase_if(outbox, [](const PendingAlert& pending) { return pending.targets.empty(); });
  std::erase_if(ledger_.state.failing, [&](const auto& one) { return !known.contains(one.first); });
}

void AlertSender::deliver(const Inventory& inventory, const LeaderAlert& rule,
                          std::vector<Alert> alerts) {
  std::unique_lock lock(mutex_);
  const SecretValues secrets = secrets_;
  lock.unlock();
  limitLinesFor(inventory, rule, alerts);
  alerts.resize(countForOneMessage(rule, inventory.cluster, alerts, secrets));
  const Result<void> sent = deliverAlerts(rule, inventory.cluster, alerts, secrets, &stopping_);
  if (stopping_.cancelled()) return;
  if (!sent) jobs_.post("secrets", Millis(0), [this] { refreshSecrets(); });
  lock.lock();
  AlertQueue& queue = queues_.at(targetKey(rule));
  queue.limitTo(alerts.size());
  const bool gave_up =
      queue.finish(ledger_.state.outbox, sent.has_value(), ops::systemRuntime().sinceBoot());
  ledger_.noteDelivery(rule, sent, gave_up ? alerts : std::vector<Alert>(), SystemClock().wall());
  lock.unlock();
  const std::string what = counted(alerts.size(), "alert");
  cluster_.log(sent ? fmt::format("{}: sent {}", targetName(rule), what)
                    : fmt::format("{}: {} {}: {}", targetName(rule),
                                  gave_up ? "dropped" : "will retry", what, sent.error().message));
}

void AlertSender::refreshSecrets() {
  constexpr Millis kRefreshEvery{60'000};
  if (neededAlertSecrets(*cluster_.model().inventory()).empty()) return;
  jobs_.post("secrets", kRefreshEvery, [this] { refreshSecrets(); });
  Result<SecretValues> loaded = loadAlertSecrets(*cluster_.borrowHosts(*this, &stopping_));
  if (!loaded) return cluster_.log("webhook: " + loaded.error().message);
  const std::lock_guard lock(mutex_);
  secrets_ = std::move(*loaded);
}

}  // namespace cctl::serve
