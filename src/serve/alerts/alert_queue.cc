#include "serve/alerts/alert_queue.h"

#include <algorithm>
#include <set>
#include <utility>

namespace cctl::serve {
namespace {

constexpr Millis kFirstAlertRetry{1'000};
constexpr Millis kLongestAlertRetry{60'000};
constexpr int kRefusalsBeforeProbe = 5;  // which take 15 s

}  // namespace

void AlertQueue::Backoff::fail(Millis now) {
  interval = std::clamp(interval * 2, kFirstAlertRetry, kLongestAlertRetry);
  not_before = now + interval;
}

// The first probe is the next alert, which keeps the others in order. Later probes prefer the
// newest, because the target may object to many. Empty if no other alert waits.
std::vector<Alert> AlertQueue::takeProbe(const std::vector<Alert>& waiting) {
  std::set<std::string> seen = {search_.suspect};
  std::vector<const Alert*> candidates;  // the first message of each alert
  for (const Alert& alert : waiting)
    if (seen.insert(alert.id).second) candidates.push_back(&alert);
  if (candidates.empty()) return {};
  const auto rank = [&](const Alert* one) {
    const auto probes = search_.probes.find(one->id);
    return std::pair(probes == search_.probes.end() ? 0 : probes->second,
                     -one->at.time_since_epoch());
  };
  const Alert& probe =
      search_.probes.empty() ? *candidates.front() : *std::ranges::min(candidates, {}, rank);
  ++search_.probes[probe.id];
  sending_ = Lane::kProbe;
  return {probe};
}

// The messages of the alert that was refused least often.
std::vector<Alert> AlertQueue::takeIsolated(std::vector<Alert> isolated) {
  const std::string id = std::ranges::min_element(isolated, {}, [&](const Alert& one) {
                           return isolated_.at(one.id);
                         })->id;
  std::erase_if(isolated, [&](const Alert& one) { return one.id != id; });
  isolated.resize(std::min(isolated.size(), kMostPerMessage));
  sending_ = Lane::kIsolated;
  return isolated;
}

std::vector<Alert> AlertQueue::take(Offer offer, Millis now) {
  if (!isFree(now)) return {};
  repeat_every_ = offer.repeat_every;
  between_messages_ = offer.between_messages;
  std::vector<Alert> in_order;
  std::vector<Alert> isolated;
  std::set<std::string> ids;
  bool has_news = false;
  for (Alert& alert : offer.waiting) {
    ids.insert(alert.id);
    const bool is_isolated = isolated_.contains(alert.id);
    has_news |= !is_isolated && !search_.known.contains(alert.id);
    (is_isolated ? isolated : in_order).push_back(std::move(alert));
  }
  const auto is_gone = [&](const auto& one) { return !ids.contains(one.first); };
  std::erase_if(isolated_, is_gone);
  std::erase_if(search_.probes, is_gone);
  if (isolated.empty()) isolated_retries_ = {};
  if (in_order.empty()) search_ = {};
  if (offer.repeated.empty()) repetitions_.not_before = now + repeat_every_;
  waiting_since_ = has_news ? std::optional(waiting_since_.value_or(now)) : std::nullopt;

  if (!search_.suspect.empty() && last_lane_ == Lane::kInOrder)
    if (std::vector<Alert> probe = takeProbe(in_order); !probe.empty()) return probe;
  search_.suspect.clear();
  if (!offer.repeated.empty() && now >= repetitions_.not_before) {
    sending_ = Lane::kRepeated;
    return std::move(offer.repeated);
  }
  const bool is_new_due = waiting_since_ && now >= std::max(*waiting_since_ + kGroupWait,
                                                            search_.early_retries.not_before);
  const bool is_due = is_new_due || (!search_.known.empty() && now >= search_.retries.not_before);
  // The two kinds take turns.
  if (!isolated.empty() && now >= isolated_retries_.not_before &&
      (!is_due || last_lane_ != Lane::kIsolated))
    return takeIsolated(std::move(isolated));
  if (!is_due) return {};
  if (is_new_due) search_.early_retries.fail(now);
  search_.known = std::move(ids);
  sending_ = Lane::kInOrder;
  in_order.resize(std::min(in_order.size(), search_.group));
  return in_order;
}

void AlertQueue::noteRefusal(Lane lane, const std::vector<Alert>& sent,
                             const AlertDelivery& delivery, Millis now) {
  not_before_ = now + std::max(kFirstAlertRetry, delivery.retry_after);
  if (lane == Lane::kRepeated) repetitions_.fail(now);
  if (lane == Lane::kIsolated) {
    isolated_retries_.fail(now);
    ++isolated_[sent.front().id];
  }
  if (lane != Lane::kInOrder) return;
  search_.group = std::max<size_t>(1, sent.size() / 2);
  if (sent.size() > 1) return;
  search_.retries.fail(now);
  const bool may_probe = ++search_.single_refusals >= kRefusalsBeforeProbe ||
                         delivery.fault == AlertDelivery::Fault::kRejected;
  if (!may_probe || delivery.retry_after > Millis(0)) return;
  search_.suspect = sent.front().id;
  not_before_ = now;
}

void AlertQueue::finish(const std::vector<Alert>& sent, const AlertDelivery& delivery, Millis now) {
  const Lane lane = last_lane_ = std::exchange(sending_, std::nullopt).value_or(Lane::kInOrder);
  failures_in_a_row_ = delivery.sent ? 0 : failures_in_a_row_ + 1;
  if (!delivery.sent && delivery.fault == AlertDelivery::Fault::kUnavailable) {
    outage_.fail(now);
    not_before_ = std::max(outage_.not_before, now + delivery.retry_after);
    return;
  }
  outage_ = {};
  if (!delivery.sent) return noteRefusal(lane, sent, delivery, now);
  if (lane == Lane::kRepeated) {
    repetitions_ = {.not_before = now + repeat_every_};
    return;
  }
  not_before_ = now + between_messages_;
  if (lane == Lane::kIsolated) {
    isolated_.erase(sent.front().id);
    isolated_retries_ = {};
    return;
  }
  if (lane == Lane::kProbe) isolated_.try_emplace(search_.suspect);
  search_ = {};
}

}  // namespace cctl::serve
