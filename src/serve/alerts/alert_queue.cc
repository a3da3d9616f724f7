#include "serve/alerts/alert_queue.h"

#include <algorithm>
#include <set>

namespace cctl::serve {
namespace {

constexpr Millis kFirstAlertRetry{1'000};
constexpr Millis kLongestAlertRetry{60'000};

}  // namespace

void AlertQueue::Backoff::fail(Millis now) {
  interval = std::clamp(interval * 2, kFirstAlertRetry, kLongestAlertRetry);
  not_before = now + interval;
}

AlertQueue::Backoff& AlertQueue::backoffOf(Lane lane) {
  if (lane == Lane::kNew) return new_ones_;
  return lane == Lane::kRefused ? retries_ : repetitions_;
}

std::vector<Alert> AlertQueue::leastRefused(std::vector<Alert> refused) const {
  std::ranges::stable_sort(refused, {}, [&](const Alert& one) { return refusals_.at(one.id); });
  refused.resize(std::min(refused.size(), retry_group_));
  return refused;
}

std::vector<Alert> AlertQueue::take(Offer offer, Millis now) {
  if (!isFree(now)) return {};
  repeat_every_ = offer.repeat_every;
  between_messages_ = offer.between_messages;
  std::vector<Alert> fresh;
  std::vector<Alert> refused;
  std::set<std::string> ids;
  for (Alert& alert : offer.waiting) {
    ids.insert(alert.id);
    (refusals_.contains(alert.id) ? refused : fresh).push_back(std::move(alert));
  }
  std::erase_if(refusals_, [&](const auto& one) { return !ids.contains(one.first); });
  if (refused.empty()) retries_ = {};
  if (offer.repeated.empty()) repetitions_.not_before = now + repeat_every_;
  waiting_since_ = fresh.empty() ? std::nullopt : std::optional(waiting_since_.value_or(now));

  if (!offer.repeated.empty() && now >= repetitions_.not_before) {
    sending_ = Lane::kRepeated;
    return std::move(offer.repeated);
  }
  const bool is_new_due =
      waiting_since_ && now >= std::max(*waiting_since_ + kGroupWait, new_ones_.not_before);
  // The two kinds take turns.
  if (!refused.empty() && now >= retries_.not_before && (!is_new_due || last_lane_ == Lane::kNew)) {
    sending_ = Lane::kRefused;
    return leastRefused(std::move(refused));
  }
  if (!is_new_due) return {};
  sending_ = Lane::kNew;
  fresh.resize(std::min(fresh.size(), kMostPerMessage));
  return fresh;
}

void AlertQueue::finish(const std::vector<Alert>& sent, const AlertDelivery& delivery, Millis now) {
  const Lane lane = last_lane_ = std::exchange(sending_, std::nullopt).value_or(Lane::kNew);
  failures_in_a_row_ = delivery.sent ? 0 : failures_in_a_row_ + 1;
  if (!delivery.sent && delivery.fault == AlertDelivery::Fault::kUnavailable) {
    outage_.fail(now);
    not_before_ = std::max(outage_.not_before, now + delivery.retry_after);
    return;
  }
  outage_ = {};
  if (!delivery.sent) {
    backoffOf(lane).fail(now);
    not_before_ = now + std::max(kFirstAlertRetry, delivery.retry_after);
    if (lane == Lane::kRepeated) return;
    for (const Alert& alert : sent) ++refusals_[alert.id];
    retry_group_ = std::max<size_t>(1, sent.size() / 2);
    return;
  }
  if (lane == Lane::kRepeated) {
    repetitions_ = {.not_before = now + repeat_every_};
    return;
  }
  backoffOf(lane) = {};
  not_before_ = now + between_messages_;
  for (const Alert& alert : sent) refusals_.erase(alert.id);
  if (lane == Lane::kRefused) retry_group_ = std::min(kMostPerMessage, retry_group_ * 2);
}

}  // namespace cctl::serve
