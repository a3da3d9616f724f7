// The routes and their problems, as `status` and the dashboard show them. Pure.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "base/clock.h"
#include "base/json.h"
#include "ops/advice/next_step.h"
#include "protocol/traffic.h"

namespace cctl::ops {

struct IngressRecord;

struct RouteStatus {
  std::string service;
  std::string url;
  std::optional<WallTime> expires{};  // of the certificate
  bool operator==(const RouteStatus&) const = default;
};
Json routeJson(const RouteStatus& route);

// There is at most one for each kind, service and host.
struct IngressProblem {
  std::string kind;  // "certificate" or "route"
  std::string service;
  std::string text;
  Remedies next;
  bool critical = false;
  std::optional<WallTime> since{};
  std::string host{};
  bool operator==(const IngressProblem&) const = default;
};

// The routes of one service on which many requests fail.
struct RouteErrors {
  std::string text;
  bool critical = false;
  bool follows_deploy = false;  // its last change is a deploy of the last hour
  std::optional<WallTime> since{};
  bool follows_restore = false;  // of a dependency, since its own last deploy
  Millis failing_for{0};
  bool precedes_change = false;  // the errors began before its last change
  bool is_ongoing = true;        // a request has failed in the last 30 seconds
  bool operator==(const RouteErrors&) const = default;
};

// An endpoint that fails or hangs while its peers answer.
struct Outlier {
  std::string service;
  std::string address;  // as in ServerTraffic
  std::string text;
  bool is_certain = true;  // false: it may only have a few slow requests, or its errors have ended
  bool operator==(const Outlier&) const = default;
};

// The routes of one service for which one proxy can use no instance.
struct DeadRoutes {
  std::string service;
  std::string proxy;
  std::vector<std::string> routes{};
  bool operator==(const DeadRoutes&) const = default;
};
inline constexpr Millis kRouteDeadAfter{10'000};

struct IngressReport {
  std::vector<RouteStatus> routes{};  // by URL
  std::vector<IngressProblem> problems{};
  bool needs_cron = false;  // it has certificates to renew, and no master leads
  // See route_errors.h.
  std::map<std::string, RouteErrors> errors{};     // by service
  std::map<std::string, std::string> peaks{};      // by service; see peaks.h
  std::vector<protocol::ServerTraffic> servers{};  // only while a canary waits
  std::vector<Outlier> outliers{};
  std::vector<DeadRoutes> dead{};
  std::vector<std::string> frozen{};  // hosts
  bool operator==(const IngressReport&) const = default;
};
IngressReport reportIngress(const IngressRecord& record, bool has_leader, WallTime now);
// Its `problems`, and one for each frozen proxy.
std::vector<IngressProblem> problemsOf(const IngressReport& report);

inline constexpr char kRenewFromCron[] =
    "no master leads, so run 'clusterctl sync' daily from cron to renew certificates";

}  // namespace cctl::ops
