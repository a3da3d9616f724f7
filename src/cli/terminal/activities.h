// What a command is doing now, as the live lines of a terminal. Not thread-safe.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "cli/terminal/transfer.h"
#include "ops/fleet/event.h"

namespace cctl::cli {

constexpr Millis kSpinnerFrame{120};

class Painter;

class Activities {
 public:
  // `service` is empty unless several change side by side.
  void beginPhase(const std::string& service, std::string text, SteadyTime now);
  TransferMeter& transferOf(const std::string& service) { return by_service_[service].transfer; }
  void setProgress(ops::ServiceProgress progress);
  // At most `most` lines, which is at least 2.
  std::vector<std::string> lines(const Painter& painter, size_t most, SteadyTime now);

 private:
  struct Activity {
    std::string phase{};
    TransferMeter transfer{};
    SteadyTime since{};
  };

  std::string lineOf(const std::string& service, const Painter& painter, SteadyTime now);

  std::map<std::string, Activity> by_service_;
  ops::ServiceProgress progress_;
};

// The event's words for a log. They name its service.
std::string eventWords(const ops::OpEvent& event);

}  // namespace cctl::cli
