// The messages with which a master monitors a host (PROTOCOL.md, "Monitoring").
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "protocol/declare.h"
#include "protocol/disks.h"
#include "protocol/events.h"
#include "protocol/host_faults.h"

namespace cctl::protocol {

struct PingRequest {};  // → Empty

struct GenerationRef {
  std::string service;
  int index = 0;
  int generation = 0;
  auto operator<=>(const GenerationRef&) const = default;
};

struct HostSample {
  double cpu = 0;  // the busy fraction of all CPUs, from 0 to 1
  uint64_t memory_used = 0;
  uint64_t memory_total = 0;
  uint64_t disk_used = 0;  // of the file system of ROOT
  uint64_t disk_total = 0;
  std::vector<DiskUse> disks{};  // only in a watch
  HostFaults faults{};           // the same
  bool operator==(const HostSample&) const = default;
};

// A command asks the leader which hosts it must contact itself. A shim passes the question to its
// watches, and replies with the first answer.
constexpr Millis kLeaderAnswersWithin{2'000};
// The pack in which a host has got a release, and which it keeps for the leader.
struct KeptPack {
  std::string id{};
  uint64_t size = 0;
  std::string base_version{};  // of its patches and its file list; may be empty

  bool operator==(const KeptPack&) const = default;
};
// Asks an installed leader to copy a release between hosts. The command repeats the question until
// the copy has ended, and the leader gives the copy up if it stops asking.
constexpr Millis kCopyAskedWithin{5'000};
struct ReleaseCopy {
  std::string id{};
  std::string service{};
  std::string version{};
  std::string digest{};
  std::string from_host{};
  std::string from_service{};  // another process of the application may have it
  std::vector<std::string> hosts{};
  bool share = false;  // as in PushRequest
  std::optional<KeptPack> pack{};

  bool operator==(const ReleaseCopy&) const = default;
};
struct CopyProgress {
  std::vector<std::string> installed{};  // hosts
  uint64_t sent = 0;                     // bytes
  bool has_ended = false;
  std::string problem{};

  bool operator==(const CopyProgress&) const = default;
};
struct LeaderQuestion {
  std::string id{};
  std::string cluster_digest{};  // of cluster.yaml
  std::vector<std::string> services{};
  std::map<std::string, uint64_t> revisions{};  // of endpoints that every host must have
  bool checks_settings = false;
  std::optional<ReleaseCopy> copy{};
  bool asks_sizes = false;
  bool operator==(const LeaderQuestion&) const = default;
};
struct SizeReport {
  std::string host{};
  uint64_t memory_total = 0;
  int cpus = 0;
  uint64_t disk_total = 0;  // of the file system of ROOT
  uint64_t disk_free = 0;
  bool operator==(const SizeReport&) const = default;
};
struct LeaderAnswer {
  bool declined = false;  // the leader is starting, or has another cluster.yaml
  std::map<std::string, uint64_t> revisions{};
  std::vector<std::string> lacking{};       // hosts without those revisions, or out of its sight
  std::vector<std::string> failed_views{};  // hosts whose views are not known to show them
  std::vector<std::string> outdated{};      // hosts with other settings
  std::vector<std::string> involved{};      // hosts that have or should have an instance
  std::optional<CopyProgress> copy{};       // absent if the leader or the shim is too old for it
  std::vector<SizeReport> sizes{};          // with `asks_sizes`, of the hosts that are up
};
struct AnswerRequest {  // → Empty
  std::string id{};
  LeaderAnswer answer{};
};

// Streams WatchItem until it is cancelled. The first item is complete; later ones have changes.
struct WatchRequest {};
struct WatchItem {
  std::string boot_id;
  uint64_t seq = 0;  // counts the items of this stream, from 1
  bool complete = false;
  std::vector<InstanceStatus> instances;  // without /proc figures and output lines
  std::vector<GenerationRef> removed;
  std::map<std::string, uint64_t> names;  // service → revision of its endpoints on this host
  std::vector<Event> events;              // new journal entries, without output lines
  uint64_t journal_seq = 0;               // the newest journal entry that the stream has covered
  std::optional<HostSample> sample;       // in the first item, and then every 15 s
  std::vector<LeaderQuestion> questions;
};

// Connects from this host to an SSH server and reads its banner.
struct WitnessRequest {
  std::string address;  // an IP address
  int port = 22;
  Millis timeout{1'000};
};
// kRefused: the host's kernel answered, but no SSH server did. kSilent includes "no route".
enum class WitnessResult { kBanner, kRefused, kSilent };
struct WitnessReply {
  WitnessResult result = WitnessResult::kSilent;
};

// Rates are averages since the previous sample.
struct HostUsage {
  WallTime at{};
  HostSample sample;
  uint64_t net_received_rate = 0;  // bytes per second, of all interfaces but lo
  uint64_t net_sent_rate = 0;
};
// Covers all processes of all generations of the instance.
struct UsagePoint {
  WallTime at{};
  double cpu = 0;          // in CPUs: 1.5 is one and a half
  uint64_t memory = 0;     // resident bytes
  uint64_t read_rate = 0;  // bytes per second, from and to disks
  uint64_t write_rate = 0;
};
struct InstanceUsage {
  InstanceRef instance;
  int processes = 0;
  Millis cpu_total{0};  // the three totals start again at a restart
  uint64_t read_total = 0;
  uint64_t write_total = 0;
  std::vector<UsagePoint> points;  // oldest first, never empty
};

struct UsageRequest {
  std::string service;  // empty: all
  std::optional<int> index;
  // Also returns the last hour, at 15 s intervals, as far as a watch was open. Instances have a
  // history only if `service` is set.
  bool history = false;
};
struct UsageReply {
  int cpus = 0;
  uint64_t net_received = 0;  // bytes since boot
  uint64_t net_sent = 0;
  std::vector<HostUsage> host;           // oldest first, never empty
  std::vector<InstanceUsage> instances;  // those that ran at the latest sample
};

CCTL_DECLARE_REQUEST(PingRequest);
CCTL_DECLARE_REQUEST(WatchRequest);
CCTL_DECLARE_REQUEST(WitnessRequest);
CCTL_DECLARE_REQUEST(UsageRequest);
CCTL_DECLARE_REQUEST(LeaderQuestion);
CCTL_DECLARE_REQUEST(AnswerRequest);
CCTL_DECLARE_REPLY(LeaderAnswer);
CCTL_DECLARE_REPLY(WatchItem);
CCTL_DECLARE_REPLY(WitnessReply);
CCTL_DECLARE_REPLY(UsageReply);

}  // namespace cctl::protocol
