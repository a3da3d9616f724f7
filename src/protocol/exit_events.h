// What a journal's events say about the end of a process.
#pragma once

#include "protocol/events.h"

namespace cctl::protocol {

// The `reason` of an exit that nobody has asked for. Only the first ones of a crash loop also have
// an alert.
inline constexpr char kCrashReason[] = "crash";

// The `text` of the event that a shim writes after a boot, for each process that ran before it.
inline constexpr char kEndedWithHost[] = "stopped when its host lost power or restarted";

// Whether a process has ended by itself, or the shim has stopped it for a fault. Several events can
// report the same exit.
inline bool reportsCrash(const Event& event) {
  if (!event.exit) return false;
  return event.reason == kCrashReason || event.alert || event.kind == EventKind::kFailed ||
         event.exit->stopCause() != StopCause::kOther;
}

}  // namespace cctl::protocol
