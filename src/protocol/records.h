// The requests for what a host has recorded of the past (PROTOCOL.md, "Records").
#pragma once

#include <string>
#include <vector>

#include "protocol/declare.h"
#include "protocol/traffic.h"
#include "protocol/watch.h"

namespace cctl::protocol {

// ---- series ----

constexpr Millis kSeriesStep = std::chrono::minutes(5);
constexpr Millis kSeriesKept = std::chrono::days(7);

// The kinds of series, with their values.
constexpr char kHostSeries[] = "host";          // CPUs, memory, disk, bytes/s received and sent
constexpr char kInstanceSeries[] = "instance";  // CPUs, memory, bytes/s read and written
constexpr char kRouteSeries[] = "route";        // the members of Traffic, per second
constexpr size_t kSeriesValues = 5;
std::vector<double> seriesValues(const HostUsage& usage, int cpus);
std::vector<double> seriesValues(const UsagePoint& usage);
std::vector<double> seriesValues(const Traffic& rate);

struct SeriesKey {
  std::string kind;
  std::string service{};
  std::string subject{};  // the index of an instance, or the host name and path of a route
};
struct SeriesRequest {
  SeriesKey key;  // an empty member matches all, and the matching series are added up
  WallTime since{};
};
struct SeriesPoint {
  WallTime at{};                 // the end of its step
  std::vector<double> values{};  // means
};
struct SeriesReply {
  std::vector<SeriesPoint> points{};  // oldest first
};

// ---- clients ----

constexpr Millis kUsesKept = std::chrono::days(45);

// The ways to use a service, with the client's name and what is counted.
constexpr char kLinkUse[] = "link";      // the service that has the link; connections
constexpr char kRouteUse[] = "route";    // the host name and path; requests
constexpr char kNamingUse[] = "naming";  // a service or a program; lookups
constexpr char kDirectUse[] = "direct";  // an address; the samples that showed a connection
// Stands for the clients that exceed a day's limits.
constexpr char kOtherClients[] = "(others)";

struct ServiceUse {
  std::string service;
  std::string kind;
  std::string client;
  uint64_t count = 0;
  WallTime last{};
};
struct TimeSpan {
  WallTime from{};
  WallTime to{};
  bool operator==(const TimeSpan&) const = default;
};
struct UsesRequest {
  std::string service;
  WallTime since{};  // counts begin at the full hour before it
};
struct UsesReply {
  std::vector<ServiceUse> uses{};
  std::vector<TimeSpan> recorded{};  // the times that the record covers, oldest first
};

// ---- logs ----

struct LogListRequest {
  std::string service{};  // empty: all
};
// A log stays on the disk when its instance moves or is removed.
struct KeptLog {
  InstanceRef instance;
  WallTime written{};     // for the last time
  bool can_mask = false;  // the host still knows the secrets that it may contain
};
// An instance that the host has or had, with or without a log.
struct Stay {
  InstanceRef instance;
  WallTime until{};
};
struct LogListReply {
  std::vector<KeptLog> logs{};
  std::vector<Stay> stays{};
};

CCTL_DECLARE_REQUEST(SeriesRequest);
CCTL_DECLARE_REQUEST(UsesRequest);
CCTL_DECLARE_REQUEST(LogListRequest);
CCTL_DECLARE_REPLY(SeriesReply);
CCTL_DECLARE_REPLY(UsesReply);
CCTL_DECLARE_REPLY(LogListReply);

// One day of a host's record of clients, as its file has it.
struct DailyUse {
  std::string service;
  std::string kind;
  std::string client;
  std::vector<uint64_t> hours{};  // the counts from midnight UTC
  WallTime last{};
};
struct UsesOfDay {
  std::vector<DailyUse> uses{};
  std::vector<TimeSpan> recorded{};
};
std::string encodeUsesOfDay(const UsesOfDay& day);
[[nodiscard]] Result<UsesOfDay> decodeUsesOfDay(const Json& json);

}  // namespace cctl::protocol
