// A generation as its host reports it, and how it differs from today's rendering.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "base/clock.h"
#include "model/core/names.h"
#include "model/core/takes.h"

namespace cctl {

// A generated file before and after; a side without one is empty. Secrets are hidden.
struct FileDifference {
  std::string path;
  std::string before, after;
  bool is_new = false;  // there is none before
  friend bool operator==(const FileDifference&, const FileDifference&) = default;
};

// How a generation differs from what would be rendered today.
struct Difference {
  std::vector<std::string> reasons;  // "version 1.0.0 → 1.1.0", "config app.conf", …
  std::vector<FileDifference> files;
  Takes takes = Takes::kNewProcess;
  std::vector<std::string> new_volumes{};  // at paths where its container has no storage yet
  bool changes_user = false;
  bool gains_sandbox = false;
  // Set if the edit tightens a bound beyond which the shim ends the process.
  std::optional<uint64_t> lower_memory_bound{};
  std::optional<Millis> shorter_start_timeout{};
  bool empty() const { return reasons.empty(); }
  bool isUpdate() const { return takes == Takes::kUpdate; }
  friend bool operator==(const Difference&, const Difference&) = default;
};

// The order in which the instances of a stateful service stop. A broken one costs no majority.
enum class StopTurn { kBroken, kReady, kPrimary };

// One generation of one instance as its host's shim reports it.
struct ObservedInstance {
  InstanceId id;
  HostName host;
  int generation = 0;
  Version version;
  bool running = false;  // a process exists
  bool ready = false;
  bool current = false;     // what a boot would start
  bool wanted = false;      // its shim keeps it running
  bool up_to_date = false;  // renders to exactly what runs: nothing would change
  Difference difference;    // why it is not; of current generations only
  std::map<std::string, int> ports;
  std::vector<std::string> sockets;  // those of the ports that are passed to it; of current ones
  std::string user;                  // that it runs as; of current ones
  int restarts = 0;                  // by itself, since somebody ordered its start
  bool stateful = false;
  bool job = false;
  bool has_data = false;            // the instance's data directory on this host is not empty
  bool saves_at_stop = false;       // see protocol::InstanceStatus
  bool job_runs = false;            // a scheduled run is in progress
  std::vector<std::string> runs{};  // hooks and one-off commands in progress
  std::string bound_address{};      // see InstanceStatus
  std::string primary_probe{};
  bool is_primary = false;
  bool has_lapsed = false;   // it no longer passes its readiness check
  bool is_impaired = false;  // see InstanceStatus
  bool is_guest = false;
  bool has_other_image_user = false;  // than the image that is to replace it
  bool has_lasting_files = false;     // which a second process could overwrite or miss
  bool finishes_run = false;          // a replaced job, which stops by itself after this run

  StopTurn turn() const {
    if (is_primary) return StopTurn::kPrimary;
    return ready && !has_lapsed ? StopTurn::kReady : StopTurn::kBroken;
  }
  // Stateless instances go in their order, except that lapsed ones go while the others still serve.
  StopTurn turnAmong(bool stateful_peers) const {
    return stateful_peers || has_lapsed ? turn() : StopTurn::kReady;
  }
};

}  // namespace cctl
