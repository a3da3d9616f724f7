// The parts of cluster.yaml that masters use: `serve` and the alerts that the leader sends.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "base/clock.h"
#include "model/config/manifest.h"

namespace cctl {

struct ServeListen {
  std::string address = "127.0.0.1";  // an IP address, without brackets
  uint16_t port = 8470;

  std::string text() const;  // "127.0.0.1:8470", "[::1]:8470"
  bool isLoopback() const;
  friend bool operator==(const ServeListen&, const ServeListen&) = default;
};

// The inverse of ServeListen::text(); kBadInput otherwise.
[[nodiscard]] Result<ServeListen> parseServeListen(std::string_view text);

// Paths in this file are resolved like those of SshSettings.
struct ServeTls {
  std::string cert{};
  std::string key{};
};

struct ServeSettings {
  std::vector<HostName> hosts;  // where masters are installed; by default the registry hosts
  Millis down_after{3'000};
  ServeListen listen;
  std::optional<ServeTls> tls;
  bool behind_proxy = false;
  std::vector<std::string> allowed_hosts;  // accepted Host names, in lower case and without a port
  std::optional<HttpRoute> route;          // a route of kIngressService
  bool names_hosts = false;                // else `hosts` are those of the registry
};

enum class LeaderEvent {
  kCrash,
  kCrashLoop,
  kUnhealthy,
  kRefused,
  kHostDown,
  kFailover,
  kBrake,
  kQuorumAtRisk,
  kDisk,
  kMemory,
  kCpu,
  kDeploy,
  kDeployFailed,
  kProblem,    // any current problem
  kHeartbeat,  // every minute, for a dead man's switch
};

std::string_view leaderEventName(LeaderEvent event);  // "host-down"
std::optional<LeaderEvent> leaderEventFromName(std::string_view name);

// Fires when a host's usage stays above `percent` for `duration`.
struct AlertThreshold {
  int percent = 90;
  Millis duration{300'000};
  friend bool operator==(const AlertThreshold&, const AlertThreshold&) = default;
};

struct WebhookTarget {
  TemplateText url{};          // may use {{secret.NAME}}: see model/render/secret_uses.h
  std::string ca_file{};       // empty: the system's certificates
  TemplateText routing_key{};  // of PagerDuty; empty for other receivers. It may use secrets too
};

struct ExecTarget {
  std::vector<std::string> argv{};  // an absolute path first
};

struct EmailTarget {
  std::vector<std::string> to{};  // never empty
  std::string from{};             // empty: sendmail's default
  std::string sendmail = "/usr/sbin/sendmail";
};

// One target. An entry of `alerts` with several targets gives one LeaderAlert for each.
struct LeaderAlert {
  std::set<LeaderEvent> on{};                          // never empty
  std::map<LeaderEvent, AlertThreshold> thresholds{};  // for each of kDisk, kMemory, kCpu in `on`
  std::variant<WebhookTarget, ExecTarget, EmailTarget> target{};
  Location where{};
  int lines = 0;  // of the output before a crash
};

}  // namespace cctl
