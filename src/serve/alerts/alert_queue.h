// Decides when one target gets its next message, and which alerts are in it. It does no I/O.
//
// Alerts are sent oldest first. A target that is unavailable gets nothing until its backoff has
// passed. A target that refuses a message may be broken, or may object to just one alert:
// 1. The message is halved until it has only the oldest alert, which is retried with a backoff.
// 2. If that keeps failing, a later alert follows each refusal at once, as a probe. A broken target
//    refuses the probe too, so it gets everything in order when it recovers.
// 3. If the target accepts the probe, the oldest alert is isolated: it is retried apart from the
//    others, with a backoff of its own.
#pragma once

#include <map>
#include <optional>
#include <set>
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
  bool hasRefusedAlerts() const { return !isolated_.empty(); }

 private:
  enum class Lane { kInOrder, kProbe, kIsolated, kRepeated };
  struct Backoff {
    Millis not_before{0};
    Millis interval{0};
    void fail(Millis now);
  };

  // The search for an alert that the target refuses. An accepted message ends it.
  struct Search {
    size_t group = kMostPerMessage;
    std::set<std::string> known{};  // the IDs that were waiting at the last attempt
    Backoff retries{};
    Backoff early_retries{};  // for the sake of a new alert
    int single_refusals = 0;
    std::string suspect{};                // the ID of the oldest alert, while a probe is due
    std::map<std::string, int> probes{};  // by ID
  };

  std::vector<Alert> takeProbe(const std::vector<Alert>& waiting);
  std::vector<Alert> takeIsolated(std::vector<Alert> isolated);
  void noteRefusal(Lane lane, const std::vector<Alert>& sent, const AlertDelivery& delivery,
                   Millis now);

  std::optional<Lane> sending_;
  Lane last_lane_ = Lane::kInOrder;
  Millis repeat_every_{0};
  Millis between_messages_{0};
  std::optional<Millis> waiting_since_;  // of the oldest new alert
  Millis not_before_{0};
  Backoff outage_;
  Backoff isolated_retries_;
  Backoff repetitions_;
  Search search_;
  std::map<std::string, int> isolated_;  // the number of refusals since, by ID
  int failures_in_a_row_ = 0;
};

}  // namespace cctl::serve
