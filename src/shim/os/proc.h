// What /proc says (proc(5)).
#pragma once

#include <signal.h>

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/clock.h"
#include "base/result.h"

namespace cctl::shim {

struct ProcStat {
  char state = '?';  // 'Z': a zombie
  int parent = 0;
  int group = 0;
  int session = 0;
  int terminal = 0;  // the device number of its controlling one; 0: it has none
  uint64_t user_ticks = 0;
  uint64_t system_ticks = 0;
  uint64_t reaped_ticks = 0;  // CPU time of the children that it has waited for
  int threads = 0;
  uint64_t start_ticks = 0;  // since boot: with the pid, the identity of a process
  uint64_t memory = 0;       // virtual, in bytes
  uint64_t rss_pages = 0;
  int exit_code = 0;  // wait status of a zombie; 0 unless we may ptrace it

  bool dead() const { return state == 'Z' || state == 'X'; }
  // It has let go of its memory, and with it of its environment, but not yet of its children: with
  // much memory that takes a while.
  bool ending() const { return !dead() && memory == 0; }
};

// The command name may hold spaces and parentheses: fields are counted from the last ')'.
std::optional<ProcStat> parseProcStat(std::string_view text);
std::optional<ProcStat> readProcStat(int pid);

// What wait(2) would give, from what waitid(2) says of a process that has ended.
int waitStatusOf(const siginfo_t& info);

// The process with this pid and this start time, if it is alive (not a zombie).
std::optional<ProcStat> aliveProcess(int pid, uint64_t start_ticks);

// Living members of the session of this process, or of the session that it led if it has ended.
// Empty when `main` names a newer process than the one that began at `start_ticks`.
std::vector<int> sessionMembers(int main, uint64_t start_ticks);

// The first number after `label` at the start of a line of /proc/PID/`file`.
std::optional<uint64_t> procNumber(int pid, std::string_view file, std::string_view label);
inline std::optional<uint64_t> realUidOf(int pid) { return procNumber(pid, "status", "Uid:"); }

// Whether the process still runs this very executable: it has not got to its exec yet.
bool runsOwnExecutable(int pid);

// Sums over processes. Shared pages count once per process.
struct TreeUsage {
  int processes = 0;
  uint64_t rss_pages = 0;
  uint64_t ticks = 0;
};
TreeUsage treeUsage(const std::vector<int>& pids);

// Its children now (/proc/PID/task/PID/children); nothing where the kernel does not list them.
std::optional<std::vector<int>> childrenOf(int pid, int thread = 0);
// In the ticks of ProcStat::start_ticks.
uint64_t ticksNow();
// The wall clock's time at which a process with this start time began.
WallTime wallTimeOf(uint64_t start_ticks, WallTime now);
// Its environment as it was at its exec, each "NAME=value"; empty when it cannot be read. Waits for
// one in the midst of an exec, 100 ms at most.
std::vector<std::string> environmentOf(int pid);
// Its arguments, each ended by a NUL; empty when they cannot be read or it is in the midst of an
// exec.
std::string commandLineOf(int pid);
// All processes there are.
std::vector<int> allPids();
// The pid of an instance's main process, in the environment of all of its processes.
inline constexpr std::string_view kMainPid = "CLUSTERCTL_PID";
// Whether it belongs to this host's `dir`, and not to a directory of the same name in a container:
// it is in the PID namespace of this process, or sees the very same directory there.
bool isOfThisHost(int pid, const std::string& dir);

// Living processes of this host's `dir` with such an environment: the main ones, and those that
// name a main process that has ended. What has a terminal is not among these: a person has taken
// over the environment of a service there.
struct Marked {
  std::vector<int> mains;
  std::vector<int> orphans;
};
using IsSuch = std::function<bool(const std::vector<std::string>& environment)>;
Marked processesWith(const IsSuch& is_such, const std::string& dir);

std::string bootId();
Millis ticksToMillis(uint64_t ticks);
int countFds(int pid);
// Each of its descriptors and what that leads to: "1", "pipe:[INODE]". An error when they may not
// be seen.
[[nodiscard]] Result<std::vector<std::pair<std::string, std::string>>> descriptorsOf(int pid);
struct IoFigures {
  uint64_t read = 0;  // bytes from and to disks
  uint64_t written = 0;
};
// 0 where it may not be read.
IoFigures ioFigures(int pid);

struct HostFigures {
  Millis uptime{0};
  double load1 = 0;
  int cpus = 0;
  uint64_t memory_total = 0;
  uint64_t memory_available = 0;
  uint64_t disk_total = 0;
  uint64_t disk_free = 0;
  uint64_t net_received = 0;  // bytes of the present interfaces, without lo
  uint64_t net_sent = 0;
  std::map<std::string, uint64_t> received_by_interface;
  std::map<std::string, uint64_t> sent_by_interface;
};
// `root`: whose file system is meant. What cannot be read stays 0.
HostFigures hostFigures(const std::string& root);

}  // namespace cctl::shim
