#include "serve/alerts/alert_sender.h"

#include <algorithm>

#include "base/text.h"
#include "model/core/utf8.h"
#include "model/render/secret_uses.h"
#include "serve/alerts/alert_lines.h"
#include "serve/alerts/deliveries.h"
#include "serve/alerts/pager_messages.h"

namespace cctl::serve {
namespace {

constexpr Millis kTurnEvery{250};
constexpr Millis kReadAlertsEvery{3'000};  // by a master that does not lead
constexpr Millis kReadHistoriesEvery{3'000};
constexpr Millis kAlertHeartbeatEvery{60'000};
constexpr Millis kBetweenPagerDutyEvents{500};  // each has only one alert
constexpr size_t kMostPastEvents = 5'000;
constexpr size_t kMostSendingThreads = 256;
constexpr size_t kLongestTargetError = 1'000;

Alert heartbeatAlert(const std::string& master, WallTime now) {
  return {.id = fmt::format("heartbeat@{}", now.time_since_epoch().count()),
          .event = std::string(leaderEventName(LeaderEvent::kHeartbeat)),
          .text = fmt::format("master {} leads, and has a quorum", master),
          .at = now};
}

bool namesSecret(const LeaderAlert& rule) {
  const auto* webhook = std::get_if<WebhookTarget>(&rule.target);
  return webhook != nullptr && !renderWebhook(*webhook, {});
}

}  // namespace

AlertSender::AlertSender(ClusterAccess& cluster, MasterRuntime runtime, Deliver deliver)
    : cluster_(cluster),
      runtime_(std::move(runtime)),
      deliver_(std::move(deliver)),
      jobs_(runtime_.make_jobs({.most_threads = kMostSendingThreads,
                                .log = [this](const std::string& line) { cluster_.log(line); }})) {
  postTurn(kTurnEvery);
}

AlertSender::~AlertSender() {
  stopping_.cancel();
  jobs_->stop();
}

void AlertSender::postTurn(Millis delay) {
  jobs_->post("turn", delay, [this] {
    postTurn(kTurnEvery);
    turn();
  });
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
    jobs_->post("secrets", Millis(0), [this] { refreshSecrets(); });
  AlertInput input{*snapshot, std::move(events), silences_, runtime_.clock->wall()};
  if (summary) input.problems = currentProblems(*summary);
  {
    const std::lock_guard lock(mutex_);
    of_master_.ledger.watchQuorum(input);
  }
  dispatch(of_master_, snapshot->inventory, std::nullopt);
  if (leads && snapshot->master.term == master.term) {
    const Result<void> led = lead(input);
    const std::string problem =
        led || led.error().code == Code::kNoQuorum ? "" : led.error().message;
    if (std::exchange(last_problem_, problem) != problem && !problem.empty())
      cluster_.log("alerts: " + problem);
    // A successor can end only the alerts that it finds, so they are stored before they are sent.
    if (led && store()) dispatch(of_cluster_, snapshot->inventory, term_);
  }
  showOpenAlerts(master);
}

void AlertSender::showOpenAlerts(const MasterView& master) {
  if (master.leads && master.term == term_) {
    std::unique_lock lock(mutex_);
    std::vector<AlertView> open = openAlertsOf(of_cluster_.ledger.state);
    lock.unlock();
    return cluster_.model().setAlerts(std::move(open));
  }
  if (!master.has_quorum || !master.loaded || runtime_.now() < next_reading_) return;
  next_reading_ = runtime_.now() + kReadAlertsEvery;
  if (const auto stored = readAlertState(cluster_.registers(), started_))
    cluster_.model().setAlerts(openAlertsOf(*stored));
}

// If nobody has written since this master did, its own state is the newer one.
Result<void> AlertSender::beginTerm(uint64_t term) {
  CCTL_TRY(AlertState stored, readAlertState(cluster_.registers(), started_, &revision_));
  term_ = term;
  deploys_ = {};
  stored_.reset();
  const std::lock_guard lock(mutex_);
  if (own_revision_ != revision_) of_cluster_.ledger.state = std::move(stored);
  for (auto& [key, queue] : of_cluster_.queues) queue.repeatAtOnce();
  return {};
}

Result<void> AlertSender::lead(AlertInput& input) {
  CCTL_TRY(input.silences, readSilences(cluster_.registers(), input.now));
  silences_ = input.silences;
  if (input.cluster.master.term != term_) CCTL_CHECK(beginTerm(input.cluster.master.term));
  if (!input.events.empty()) last_event_ = input.events.back().id;
  if (runtime_.now() >= next_history_) {
    next_history_ = runtime_.now() + kReadHistoriesEvery;
    input.events.append_range(
        deploys_.poll(cluster_.registers(), *input.cluster.inventory, input.now));
  }
  std::unique_lock lock(mutex_);
  of_cluster_.ledger.update(input);
  const size_t dropped = limitPastEvents(of_cluster_.ledger.state, kMostPastEvents);
  lock.unlock();
  if (dropped > 0)
    cluster_.log(
        fmt::format("alerts: dropped {}, because too many wait", counted(dropped, "past event")));
  return {};
}

bool AlertSender::holdsLease(uint64_t term) {
  const Result<protocol::RegisterValue> value = cluster_.registers().read(ops::kLeaderKey);
  if (!value || value->age > ops::kLeaderLease) return false;
  const Result<ops::LeaderRecord> leader = ops::decodeLeader(*value);
  return leader && leader->term == term && !leader->name.empty();
}

// A failure is repeated at the next turn. A master that has lost its lease never learns the new
// revision, so it cannot overwrite the state of its successor.
bool AlertSender::store() {
  std::unique_lock lock(mutex_);
  if (stored_ == of_cluster_.ledger.state) return true;
  AlertState state = of_cluster_.ledger.state;
  lock.unlock();
  const auto reply = writeAlertState(cluster_.registers(), state, revision_);
  if (!reply) return true;  // a registry that takes no writes must not keep alerts back
  if (reply->swapped) {
    stored_ = std::move(state);
    own_revision_ = revision_ = reply->current.revision;
  } else if (holdsLease(term_)) {
    revision_ = reply->current.revision;
  }
  return reply->swapped;
}

AlertQueue::Offer AlertSender::offerFor(AlertState& state, const LeaderAlert& rule,
                                        bool leads) const {
  const WallTime now = runtime_.clock->wall();
  if (leads && rule.on.contains(LeaderEvent::kHeartbeat) &&
      canAlertNobody(*cluster_.model().inventory(), state))
    return {};  // the dead man's switch is the only way left to page
  if (leads && rule.on.contains(LeaderEvent::kHeartbeat))
    return {.repeated = {heartbeatAlert(cluster_.model().master().name, now)},
            .repeat_every = kAlertHeartbeatEvery};
  AlertQueue::Offer offer{.repeat_every = kRepeatToAlertmanagerEvery};
  if (state.open.empty() && state.outbox.empty()) return offer;
  const std::string key = targetKey(rule);
  const WebhookKind kind = targetKind(rule, secrets_);
  queueDifferences(state, key, kind);
  offer.waiting = waitingFor(state, key, isPager(kind) ? 0 : AlertQueue::kMostPerMessage, now);
  if (kind == WebhookKind::kAlertmanager) offer.repeated = acceptedBy(state, key);
  if (kind == WebhookKind::kPagerDuty) offer.between_messages = kBetweenPagerDutyEvents;
  return offer;
}

void AlertSender::dispatch(Source& source, const std::shared_ptr<const Inventory>& inventory,
                           std::optional<uint64_t> term) {
  const std::lock_guard lock(mutex_);
  const Millis now = runtime_.now();
  std::set<std::string> known;
  for (const LeaderAlert& rule : inventory->leader_alerts) {
    const std::string key = targetKey(rule);
    AlertQueue& queue = source.queues[key];
    if (!known.insert(key).second || !queue.isFree(now)) continue;
    Message message{inventory, &rule,
                    queue.take(offerFor(source.ledger.state, rule, term.has_value()), now), term};
    if (!message.alerts.empty())
      jobs_->post(fmt::format("send {} {}", key, term.has_value()), Millis(0),
                  [this, &source, due = std::move(message)] { deliver(source, due); });
  }
  forgetOtherTargets(source.ledger.state, known);
}

void AlertSender::deliver(Source& source, Message message) {
  const LeaderAlert& rule = *message.rule;
  // After a freeze, a successor may have sent these alerts, and even ended them.
  const bool may_send = !message.term || holdsLease(*message.term);
  std::unique_lock lock(mutex_);
  if (!may_send) return source.queues.at(targetKey(rule)).abandon();
  const SecretValues secrets = secrets_;
  lock.unlock();
  std::vector<Alert> alerts = message.alerts;
  limitLinesFor(*message.inventory, rule, alerts);
  AlertDelivery delivery = deliver_(rule, message.inventory->cluster, alerts, secrets, &stopping_);
  if (!delivery.sent && secrets.empty() && namesSecret(rule))
    delivery.sent = fail(Code::kNotFound,
                         "no host of `serve.hosts` has the secret of this webhook; run 'clusterctl "
                         "sync' where that secret can be read");
  if (stopping_.cancelled()) return;
  message.alerts.resize(delivery.count);
  lock.lock();
  const bool is_routine = source.queues.at(targetKey(rule)).isRepeating();
  const size_t dropped = record(source, message, delivery);
  lock.unlock();
  postTurn(Millis(0));  // stores the result, so that a successor does not send it again
  const std::string name = targetName(*message.inventory, rule);
  const std::string what = counted(delivery.count, "alert");
  if (delivery.sent) {
    if (!is_routine) cluster_.log(fmt::format("{}: sent {}", name, what));
    return;
  }
  jobs_->post("secrets", Millis(0), [this] { refreshSecrets(); });
  cluster_.log(fmt::format("{}: will retry {}: {}", name, what, delivery.sent.error().message));
  if (dropped > 0)
    cluster_.log(fmt::format("{}: dropped {}", name, counted(dropped, "past event")));
}

size_t AlertSender::record(Source& source, const Message& message, const AlertDelivery& delivery) {
  const LeaderAlert& rule = *message.rule;
  const std::string key = targetKey(rule);
  const WallTime now = runtime_.clock->wall();
  AlertState& state = source.ledger.state;
  AlertQueue& queue = source.queues.at(key);
  const bool is_repetition = queue.isRepeating();
  queue.finish(message.alerts, delivery, runtime_.now());
  if (delivery.sent) {
    if (!is_repetition) noteAccepted(state, key, targetKind(rule, secrets_), message.alerts, now);
    if (!queue.hasRefusedAlerts()) state.failing.erase(key);
    return 0;
  }
  if (queue.keepsFailing()) {
    FailingTarget& target =
        state.failing.try_emplace(key, FailingTarget{.since = now}).first->second;
    target.name = targetName(*message.inventory, rule);
    target.error = printable(delivery.sent.error().message, kLongestTargetError);
  }
  return dropExpired(state, key, now);
}

void AlertSender::refreshSecrets() {
  constexpr Millis kRefreshEvery{60'000};
  if (neededAlertSecrets(*cluster_.model().inventory()).empty()) return;
  jobs_->post("secrets", kRefreshEvery, [this] { refreshSecrets(); });
  Result<SecretValues> loaded = loadAlertSecrets(*cluster_.borrowHosts(*this, &stopping_));
  if (!loaded) return cluster_.log("webhook: " + loaded.error().message);
  const std::lock_guard lock(mutex_);
  secrets_ = std::move(*loaded);
}

}  // namespace cctl::serve
