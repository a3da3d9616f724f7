// The master's picture of the cluster. The master writes it; the API, the metrics and the alerts
// read it. It is rebuilt from the hosts and the registry at every start.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "model/config/inventory.h"
#include "ops/advice/next_step.h"
#include "ops/ingress/ingress_report.h"
#include "ops/plan/find_drift.h"
#include "ops/state/records.h"
#include "ops/state/supervision.h"
#include "protocol/events.h"

namespace cctl::serve {

enum class HostState {
  kConnecting,  // no session yet since this master started
  kUp,
  kSuspect,   // silent, and the witnesses have not decided yet
  kShimDown,  // sshd answers, but the shim does not
  kSshdDown,  // the host refuses SSH connections
  kCutOff,    // other hosts reach it, but this master does not
  kDown,
};
std::string_view hostStateName(HostState state);  // "up", "shim-down", …

// The latest sample of a host. Totals are 0 until the first one arrives.
struct HostFigures {
  double cpu = 0;  // the busy share of all CPUs, from 0 to 1
  uint64_t memory_used = 0;
  uint64_t memory_total = 0;
  uint64_t disk_used = 0;  // of the file system of the shim's root
  uint64_t disk_total = 0;
  std::vector<protocol::DiskUse>
      disks{};  // that one and those of instances; an older shim has none
  protocol::HostFaults faults{};

  uint64_t diskFree() const { return disk_total > disk_used ? disk_total - disk_used : 0; }
  std::vector<protocol::DiskUse> nearlyFullDisks() const;
  bool isDiskFull() const { return !nearlyFullDisks().empty(); }
};

struct HostView {
  HostName name;
  HostState state = HostState::kConnecting;
  WallTime since{};    // of the state
  std::string detail;  // the reason for a state other than kUp
  bool drained = false;
  bool refuses_login = false;  // of this master, at its last attempt
  std::string address;         // the one that clients connect to
  std::string shim_version;
  HostFigures figures;
  int cpus = 0;                             // read once in each session; 0: unknown
  std::optional<WallTime> disk_full_since;  // set by the model
  uint64_t journal_seq = 0;                 // of the newest event in the host's journal
  // The last report, one entry per generation. It is stale unless the state is kUp. It has no
  // resource figures and no output lines.
  std::vector<protocol::InstanceStatus> instances;
};

struct ServiceView {
  ops::Desired desired;
  ServiceEndpoints endpoints;
};

struct MemberFault {
  std::string why;
  std::optional<WallTime> since;
  ops::Remedies next{};  // empty if the cause is unknown
  bool operator==(const MemberFault&) const = default;
};
using MemberFaults = std::map<std::string, MemberFault>;  // by host, or by endpoint of etcd

struct MasterView {
  std::string name;    // of this master
  std::string leader;  // empty: none is known
  bool leads = false;
  uint64_t term = 0;
  bool loaded = false;                     // the registry has been read once
  bool has_quorum = true;                  // the last registry call was decided
  std::vector<HostName> registry_members;  // empty with an external registry
  MemberFaults unusable_members;
  ops::FailoverSwitch failover;
  std::string brake;                      // why the brake holds failovers back; empty: it does not
  std::string inventory_problem;          // why the last valid inventory is still in use
  std::map<std::string, WallTime> since;  // of the problems above, by kind; set by the model

  bool lacksLeader() const { return has_quorum && loaded && leader.empty(); }
};

struct LastingDifference {
  ops::Drift difference;
  std::optional<WallTime> since;
};
// False for bookkeeping, and for what the problem of a host or an instance already says.
bool isProblem(const ops::Drift& difference);

// Of an alert target that fails.
inline constexpr char kUndeliveredEvent[] = "undelivered";

// An alert that has not been resolved.
struct AlertView {
  std::string key;  // for the event `problem`, the ID of that problem
  std::string event;
  std::string host;
  std::string service;
  std::string text;
  WallTime at{};
  bool has_ended = false;  // it stays open only because it has been flapping
  bool operator==(const AlertView&) const = default;
};

// Something that stops working at a known time.
struct Expiry {
  std::string name;  // in the ID of its problem: "serve.tls", "token:ci"
  std::string what;  // "the certificate of serve.tls"
  WallTime at{};
  Millis notice{0};  // how long before that it is a problem
  ops::NextStep renewal{};
  // Of a token. It matters only within `notice` of that time, and is critical only if it was used
  // after its end.
  std::optional<WallTime> last_used{};
  bool operator==(const Expiry&) const = default;
};

// Immutable. An entry that did not change keeps its address from one snapshot to the next.
struct ClusterSnapshot {
  uint64_t revision = 0;  // rises with every change; starts again with the process
  std::shared_ptr<const Inventory> inventory;
  MasterView master;
  std::vector<Expiry> expiries;  // read with the inventory
  std::vector<Expiry> token_expiries;
  std::set<ServiceName> newer_on_hosts;  // their endpoints are, so the registry has lost writes
  std::map<HostName, std::shared_ptr<const HostView>> hosts;
  std::map<ServiceName, std::shared_ptr<const ServiceView>> services;  // the deployed ones
  std::map<ServiceName, ops::TaskRun> first_task_runs;  // of tasks that are not deployed
  // Those that have lasted for some seconds.
  std::map<ServiceName, std::shared_ptr<const std::vector<LastingDifference>>> differences;
  std::map<ServiceName, std::shared_ptr<const Manifest>> manifests;  // as deployed, once loaded
  std::shared_ptr<const std::vector<AlertView>> alerts;              // may be null
  std::shared_ptr<const ops::IngressReport> ingress = std::make_shared<ops::IngressReport>();
  std::shared_ptr<const ops::Obstacles> obstacles = std::make_shared<ops::Obstacles>();

  // nullopt if the inventory has no such host.
  std::optional<HostState> stateOf(std::string_view host) const;
  // The deployed one if it is known, or else the inventory's. May be null.
  const Manifest* manifestOf(const ServiceName& service) const;
};

struct ClusterEvent {
  uint64_t id = 0;  // set by the model; starts again with the process
  WallTime at{};
  // The alert or event name of a journal entry ("crash", "ready", …), or one of the master's:
  // "host-down", "host-unreachable", "host-up", "failover", "failover-failed", "brake", "leader",
  // "service-down", "service-up", "no-quorum", "quorum".
  std::string kind;
  std::string host;
  std::string service;
  int index = -1;  // -1: not about an instance
  std::string text;
  uint64_t journal_seq = 0;  // its number in the host's journal; 0: the master's own event
  bool is_alert = false;     // the shim raised an alert with this journal entry
  std::vector<std::string> last_lines{};  // before a crash, for its alert; masked and bounded
  std::string from{};  // of a failover: the host that the instance has left, unless that is `host`
  bool may_be_known = false;  // this master has not seen the outage begin, so it may be old
};
ClusterEvent journalEventOf(const HostName& host, const protocol::Event& event);

// Thread-safe.
class ClusterModel {
 public:
  static constexpr size_t kEventsKept = 10'000;

  // Cheap if nothing changed since the last call; otherwise it copies one pointer per entry.
  std::shared_ptr<const ClusterSnapshot> snapshot() const;
  // Null if it is unknown.
  std::shared_ptr<const HostView> host(const HostName& name) const;
  std::shared_ptr<const ServiceView> service(const ServiceName& name) const;
  std::shared_ptr<const Inventory> inventory() const;
  MasterView master() const;
  // The kept events with a greater id, oldest first.
  std::vector<ClusterEvent> eventsAfter(uint64_t id) const;

  // `on_change` runs on the writer's thread after each change or event. It must only wake another
  // thread. Destroying the result ends the calls.
  [[nodiscard]] std::shared_ptr<void> subscribe(std::function<void()> on_change);

  // Adds the inventory's hosts and drops the others.
  void setInventory(std::shared_ptr<const Inventory> inventory);
  // Does nothing for a host that is not in the inventory.
  void updateHost(const HostName& name, const std::function<void(HostView&)>& change);
  // nullopt removes the service.
  void setService(const ServiceName& name, std::optional<ServiceView> view);
  void setFirstTaskRuns(std::map<ServiceName, ops::TaskRun> runs);
  void setDifferences(const ServiceName& name, std::vector<LastingDifference> lasting);
  // Null removes it.
  void setManifest(const ServiceName& name, std::shared_ptr<const Manifest> deployed);
  void setTokenExpiries(std::vector<Expiry> expiries);
  void setNewerOnHosts(const ServiceName& name, bool is_newer);
  void setAlerts(std::vector<AlertView> open);
  void setIngress(ops::IngressReport report);
  void updateObstacles(const std::function<void(ops::Obstacles&)>& change);
  void updateMaster(const std::function<void(MasterView&)>& change);
  void addEvent(ClusterEvent event);

 private:
  void write(const std::function<void()>& change);

  mutable std::mutex mutex_;
  ClusterSnapshot current_;
  mutable std::shared_ptr<const ClusterSnapshot> published_;
  std::deque<ClusterEvent> events_;
  uint64_t last_event_ = 0;

  std::mutex notifying_;  // guards the subscribers, also while they are called
  std::map<uint64_t, std::function<void()>> subscribers_;
  uint64_t last_subscriber_ = 0;
};

}  // namespace cctl::serve
