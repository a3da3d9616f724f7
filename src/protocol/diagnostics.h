// Requests that inspect a host: cores, its settings, connections and ports.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "protocol/disks.h"
#include "protocol/messages.h"

namespace cctl::protocol {

// ---- cores -----------------------------------------------------------------------------------

// The shim collects crash reports, and sends the last lines of a crash to a watch that takes them.
// The name that a JVM gives its crash report.
inline std::string jvmReportName(int pid) { return "hs_err_pid" + std::to_string(pid) + ".log"; }

// Items Core, newest first; reply Empty.
struct CoresRequest {
  std::string service;  // empty: all
};
struct Core {
  std::string service;
  int index = 0;
  std::string name;  // of the file in the instance's core directory
  uint64_t size = 0;
  WallTime at{};
  // From the journal, where its exit is still there; else empty.
  int pid = 0;
  std::string version;
  std::string release_digest;
  std::string executable;  // relative to the release, or absolute
  int signal = 0;
  bool truncated = false;
  uint64_t full_size = 0;  // of a truncated core, if it were whole
  bool is_report = false;  // a JVM's crash report, and no core
};

// The file arrives in the data frames of sparse_file.h. The reply is Empty.
struct CoreReadRequest {
  InstanceRef instance;
  std::string name;
};

// ---- doctor ----------------------------------------------------------------------------------

// What a host is like, for `clusterctl doctor`. What cannot be read is empty or 0.
struct DoctorRequest {};
struct TcpListener {
  std::string address;  // "0.0.0.0" and "::" stand for all
  int port = 0;
  bool operator==(const TcpListener&) const = default;
};

// What the host does to a running instance. Only instances with such a fact are listed.
struct InstanceExam {
  std::string service{};
  int index = 0;
  std::vector<std::string>
      replaced_files{};       // the host's libraries and programs that it still maps
  std::string ipc_user{};     // its user, if logind removes that user's shared memory at a logout
  uint64_t memory_limit = 0;  // set, with `swapped`, if it exceeds this limit through swap
  uint64_t swapped = 0;
  bool operator==(const InstanceExam&) const = default;
};

struct DoctorReply {
  WallTime now{};
  std::string boot_hook;  // "systemd", "cron.d", "crontab"; empty: none
  std::string boot_hook_problem;
  std::string core_pattern;  // /proc/sys/kernel/core_pattern
  bool core_uses_pid = false;
  int local_port_low = 0;  // ip_local_port_range
  int local_port_high = 0;
  std::string local_ports_reserved;  // ip_local_reserved_ports
  uint64_t disk_total = 0;           // of the file system of ROOT
  uint64_t disk_free = 0;
  uint64_t inodes_total = 0;
  uint64_t inodes_free = 0;
  uint64_t nofile_hard = 0;
  std::optional<uint64_t> core_hard;  // bytes; nullopt: no limit that could not be raised
  // The same of others of setrlimit(2), by their names in a manifest: "nproc", "memlock", "stack".
  std::map<std::string, uint64_t> hard_limits;
  bool core_directory_missing = false;  // that core_pattern names
  std::string cgroup;            // "v2", "v1"; empty: limits on memory and CPU cannot be applied
  std::string cgroup_problem;    // why not
  std::string registry_problem;  // why this host cannot serve its registers
  std::vector<std::string> problems;  // damaged files and the like, in words
  bool lacks_restic = false;
  std::vector<TcpListener> listeners{};
  std::vector<DiskUse> disks{};
  // Each of `problems` in two parts: the damage, and its repair.
  std::map<std::string, std::string> repairs{};
  // "systemd-coredump" or "apport", if it gets the cores and the shim copies them from its store.
  std::string core_collector{};
  std::optional<uint64_t> collector_limit{};  // bytes of a core that systemd-coredump stores
  bool has_fapolicyd = false;                 // it runs, and has no rule for ROOT
  std::vector<InstanceExam> instances{};
  std::vector<int> guarded_ports{};  // see PeersRequest
};

// ---- connections -------------------------------------------------------------------------------

// Items TcpConnection, reply ConnectionsReply: TCP connections as the kernel of this host tells
// them. Without `to`: those to the ports of what runs here of the service. With `to`
// ("10.0.0.1:21000",
// "[::1]:21000"): those that any process of this host has to these addresses.
struct ConnectionsRequest {
  std::string service;       // empty: all
  std::optional<int> index;  // none: all instances
  int generation = 0;        // 0: all generations
  std::vector<std::string> to;
  int most = 1'000;  // items; 0: only the count
  bool counts_queued = false;
};
struct TcpConnection {
  std::string service;  // whose it is here; empty: of a process that is no service
  int index = 0;
  int generation = 0;
  std::string port;   // name of the service's own port; empty with `to`
  std::string local;  // address:port
  std::string peer;
  std::string state;    // "established", "close-wait", …
  int pid = 0;          // 0: nobody has accepted it, or it may not be seen
  std::string command;  // name of that process
};
struct ConnectionsReply {
  int total = 0;       // those beyond `most` too
  int queued = 0;      // in accept queues that would end with the processes
  int unanswered = 0;  // with a request whose answer has not begun
};

// Before something is started with them: whether anybody listens there.
struct PortsRequest {
  std::vector<int> ports;
  std::vector<int> udp{};  // tested as UDP ports, and also reported in `taken`
};
struct PortsReply {
  std::vector<int> taken;  // of `ports`, those that no server could bind now
};

// Connects once from this host to each TCP port at `address`, the IP address that clients will use.
struct ReachRequest {
  std::string address;
  std::vector<int> ports;
  // With both, it sends a GET as the ingress does for a visitor with HTTPS.
  std::string host{};
  std::string path{};
};
struct ReachReply {
  std::vector<int> answering;  // of `ports`, those that accepted the connection
  int status = 0;              // of the answer to a GET; 0: there was none
};

}  // namespace cctl::protocol
