// The messages that pagers expect: Alertmanager's API v2, and PagerDuty's Events API v2. Pure.
#pragma once

#include <span>
#include <string>

#include "serve/alerts/alert.h"

namespace cctl::serve {

// Alertmanager keeps its alerts only in memory, and forgets those that are not repeated.
constexpr Millis kRepeatToAlertmanagerEvery{30'000};

Json alertmanagerMessage(const std::string& cluster, std::span<const Alert> alerts, WallTime now);
Json pagerDutyEvent(const std::string& cluster, const std::string& routing_key, const Alert& alert);

}  // namespace cctl::serve
