// Decides when one target gets its next message, and which alerts are in it. It does no I/O.
//
// A target that is unavailable gets nothing until its backoff has passed. A target that refuses a
// message may object to just one alert. The alerts of that message are therefore retried apart from
// new ones, in ever smaller groups, and with a backoff of their own.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "serve/alerts/alert_targets.h"

namespace cctl::serve {

class AlertQueue {
 public:
  static constexpr Millis kGroupWait{1'000};
  static constexpr Millis kBetweenMessages{5'000};
  static constexpr size_t kMostPerMessage = 50;

  struct Offer {
    std::vector<Alert> waiting{};
    std::vector<Alert> repeated{};  // at intervals, although the target has accepted them
    Millis repeat_every{0};
    Millis between_messages = kBetweenMessages;
  };

  // Whether take() may return anything: no message is on its way, and no pause lasts.
  bool isFree(Millis now) const { return !sending_ && now >= not_before_; }
  // The alerts to send now. If there are any, finish() or abandon() must follow.
  std::vector<Alert> take(Offer offer, Millis now);
  // `sent` are the taken alerts that the message had room for.
  void finish(const std::vector<Alert>& sent, const AlertDelivery& delivery, Millis now);
  void abandon() { sending_.reset(); }
  void repeatAtOnce() { repetitions_ = {}; }

  bool isRepeating() const { return sending_ == Lane::kRepeated; }
  // A single failure is no problem.
  bool keepsFailing() const { return failures_in_a_row_ >= 2; }
  bool hasRefusedAlerts() const { return !refusals_.empty(); }

 private:
  enum class Lane { kNew, kRefused, kRepeated };
  struct Backoff {
    Millis not_before{0};
    Millis interval{0};
    void fail(Millis now);
  };

  std::vector<Alert> leastRefused(std::vector<Alert> refused) const;
  Backoff& backoffOf(Lane lane);

  std::optional<Lane> sending_;
  Lane last_lane_ = Lane::kNew;
  Millis repeat_every_{0};
  Millis between_messages_{0};
  std::optional<Millis> waiting_since_;  // of the oldest new alert
  Millis not_before_{0};
  Backoff outage_;
  Backoff new_ones_;
  Backoff retries_;
  Backoff repetitions_;
  std::map<std::string, int> refusals_;  // by the ID of the alert
  size_t retry_group_ = kMostPerMessage;
  int failures_in_a_row_ = 0;
};

}  // namespace cctl::serve
