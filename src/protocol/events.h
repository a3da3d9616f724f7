// The events of a host's journal.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "protocol/instances.h"
#include "protocol/messages.h"

namespace cctl::protocol {

enum class EventKind {
  kShimStart,
  kShimStop,
  kOrder,
  kStart,
  kReady,
  kExit,
  kStop,
  kBackoff,
  kFailed,
  kInstall,
  kRefused,
  kNames,
  kAdopt,
  kLost,
  kUnhealthy,
  kHealthy,
  kHook,  // a hook of `alerts` failed
  kView,  // a view could not be written, or its reload failed
};
// What an operator may want to be told of at once.
enum class AlertKind { kCrash, kCrashLoop, kUnhealthy, kRefused };
struct Event {
  uint64_t seq = 0;
  WallTime at{};
  EventKind kind = EventKind::kOrder;
  std::string service;
  int index = -1;  // -1: not about an instance
  int generation = 0;
  std::string version;
  int pid = 0;
  std::string by;
  std::string reason;
  std::string text;  // in words, for people
  std::optional<ExitReport> exit;
  std::optional<AlertKind> alert;  // the hooks of this kind are run
  bool job = false;                // about a scheduled job; a failed run has the alert kCrash
};

// Items Event, oldest first.
struct EventsRequest {
  uint64_t after = 0;  // only events with a greater number
  std::optional<WallTime> since;
  bool follow = false;
  std::vector<std::string> services{};  // only their events; empty: all
};

std::string eventName(EventKind kind);

}  // namespace cctl::protocol
