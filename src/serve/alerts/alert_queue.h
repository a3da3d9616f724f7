// Decides when one target gets its next message, and when to give up. It does no I/O.
#pragma once

#include "serve/alerts/alert.h"

namespace cctl::serve {

class AlertQueue {
 public:
  static constexpr Millis kGroupWait{1'000};
  static constexpr Millis kBetweenMessages{5'000};
  static constexpr size_t kMostPerMessage = 50;
  static constexpr int kMostAttempts = 10;

  explicit AlertQueue(std::string target) : target_(std::move(target)) {}

  // The alerts to send now, oldest first. Empty until finish() has been called for the last ones.
  std::vector<Alert> take(const std::vector<PendingAlert>& outbox, Millis now);
  // Leaves all but the first `count` of the taken alerts for a later message.
  void limitTo(size_t count) { sending_.resize(count); }
  // Removes accepted alerts from the outbox. So does the last failed attempt, and returns true.
  bool finish(std::vector<PendingAlert>& outbox, bool was_accepted, Millis now);

 private:
  std::string target_;
  std::vector<Alert> sending_;
  std::optional<Millis> waiting_since_;
  Millis not_before_{0};
  int failures_ = 0;
};

}  // namespace cctl::serve
