// Keeps track of what each target has accepted, and of what it still has to get. It does no I/O.
//
// An open alert lists the targets that should have it and those that have accepted it. The outbox
// has the difference as messages, and also the past events: one-time events, and the messages of
// alerts that have changed or ended since. Only past events are ever dropped, and their target then
// gets the alert `undelivered` in their place. Targets are named by targetKey().
#pragma once

#include <set>
#include <string>
#include <vector>

#include "model/render/webhooks.h"
#include "serve/alerts/alert.h"

namespace cctl::serve {

// After this time, a pager's alert of a one-time event ends.
constexpr Millis kEventLasts{300'000};

// Queues each open alert that the target lacks. A pager also gets a change of severity, and
// the end of a service's warning for as long as it has the critical alert of that service.
void queueDifferences(AlertState& state, const std::string& target, WebhookKind kind);

// The target's messages, oldest first. If more than `backlog` wait, past events come last, except
// an ended alert whose service or host has a current message: its end must not be the last word.
std::vector<Alert> waitingFor(const AlertState& state, const std::string& target, size_t backlog,
                              WallTime now);
// The open alerts as the target has accepted them.
std::vector<Alert> acceptedBy(const AlertState& state, const std::string& target);

void noteAccepted(AlertState& state, const std::string& target, WebhookKind kind,
                  const std::vector<Alert>& alerts, WallTime now);

// These return how many past events they have dropped.
// Old ones, if the target has been failing for long.
size_t dropExpired(AlertState& state, const std::string& target, WallTime now);
// All but the newest `most` of each target.
size_t limitPastEvents(AlertState& state, size_t most);

// Makes the waiting messages of open alerts dispensable: queueDifferences() would add them again.
void withdrawAcceptanceOfPending(AlertState& state);

void forgetOtherTargets(AlertState& state, const std::set<std::string>& known);

}  // namespace cctl::serve
