// Decides what a new supervisor does about what the last one left. It does no I/O.
//
// If only the supervisor died, the anchor still has the PID slots and the newest state. If both
// died, planScan() fills the slots again. After a boot, no recorded process exists.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "protocol/events.h"
#include "shim/decide/generation_id.h"
#include "shim/persist/records.h"

namespace cctl::shim {

// After a boot, an instance that may have moved waits this long for the leader.
inline constexpr Millis kConfirmWithin{15'000};

enum class Boot { kSame, kNew, kUnknown /* the state was lost, or there was none */ };
Boot bootOf(const StateData& state, const std::string& boot_id);
// For kNew and kUnknown: only the current generations are desired. Returns events for the journal.
std::vector<protocol::Event> resetAfterBoot(StateData& state, Boot boot, SteadyTime now);

// A process as the kernel shows it now, or as the anchor's exit log does.
struct SeenProcess {
  int pid = 0;
  uint64_t start_ticks = 0;
  WallTime started{};
  bool alive = false;
  std::string name{};  // of the generation in its environment
  bool pre_start = false;
  bool unnamed_child = false;  // of the shim, but before its exec or after its exit
};
bool isAlive(const ProcessRecord& process, const std::optional<SeenProcess>& seen);

// The live processes whose environment names a generation of this shim.
struct ProcessScan {
  std::vector<SeenProcess> mains;
  std::vector<SeenProcess> orphans;  // their first main process has ended
};
struct ScanPlan {
  std::map<std::string, int> slots;
  std::vector<SeenProcess> kill;
  std::vector<protocol::Event> journal;
};
// `alive` names the generations whose recorded process lives. `journal` has the newest events of
// this boot, which may be ahead of the state.
ScanPlan planScan(const StateData& state, const std::set<std::string>& alive,
                  const ProcessScan& scan, const std::vector<protocol::Event>& journal,
                  WallTime now);

// What is known about one generation.
struct Evidence {
  const InstanceRecord& instance;
  const GenerationRecord& record;
  WallTime now;
  Boot boot = Boot::kSame;
  bool watched = false;  // a master has watched this host, and may have moved its instances
  int slot = 0;
  std::optional<SeenProcess> at_recorded_pid{};
  std::optional<SeenProcess> at_slot{};
  std::optional<SeenProcess> exit_at_slot{};
};

struct Recovery {
  enum class Process {
    kNone,
    kAdopt,
    kRecordExit,
    kKill,  // its spec is damaged, so it cannot be supervised, and the next one would run beside it
    kLeave,  // until the disk can be read again
  };
  enum class Then { kRest, kWait, kStart };

  bool record_earlier_exit = false;  // the recorded process was replaced by `newest`
  bool is_unrecorded = false;        // the state does not know `newest`
  ProcessRecord newest{};
  Process process = Process::kNone;
  Then then = Then::kRest;  // if there is neither a live process nor an exit status
};
bool needsRecovery(const GenerationRecord& record, int slot);
Recovery planRecovery(const Evidence& evidence, const protocol::GenerationSpec& spec);
Recovery planRecoveryWithoutSpec(const Evidence& evidence, const Error& why);
// Whether reading the spec again would be useless.
bool isSpecDamaged(const Error& why);

std::string whyItWaits(const InstanceRecord& instance, const protocol::GenerationSpec& spec);

}  // namespace cctl::shim
