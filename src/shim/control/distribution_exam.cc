#include "shim/control/distribution_exam.h"

#include <unistd.h>

#include <charconv>
#include <map>
#include <set>

#include "base/file.h"
#include "base/split.h"
#include "shim/decide/generation_id.h"
#include "shim/launch/command.h"
#include "shim/os/proc.h"
#include "shim/os/systemd_settings.h"
#include "shim/os/users.h"
#include "shim/releases/generation_files.h"
#include "shim/supervise/collector_store.h"

namespace cctl::shim {
namespace {

constexpr uint64_t kLastSystemUid = 999;  // logind spares the accounts up to it
constexpr uint64_t kUidOfNobody = 65534;

using ProcessTable = std::map<int, ProcStat>;  // by PID

ProcessTable readProcessTable() {
  ProcessTable table;
  for (const int pid : allPids())
    if (const auto stat = readProcStat(pid)) table[pid] = *stat;
  return table;
}

// The session of `main`, and the descendants of its members.
std::set<int> processFamilyOf(int main, const ProcessTable& table) {
  std::set<int> family = {main};
  for (size_t known = 0; known != family.size();) {
    known = family.size();
    for (const auto& [pid, stat] : table)
      if (stat.session == main || family.contains(stat.parent)) family.insert(pid);
  }
  return family;
}

// An update puts another file at the same path, or renames a library of the system. A library that
// the program has unpacked and deleted itself, as a JVM does, is no such case.
bool isReplacedByUpdate(const std::string& path, const std::string& root) {
  for (const std::string& own : {root + "/", std::string("/tmp/"), std::string("/dev/")})
    if (path.starts_with(own)) return false;
  return path.starts_with("/usr/") || path.starts_with("/lib") || exists(path);
}

// A line is "ADDRESSES r-xp OFFSET DEVICE INODE PATH (deleted)".
void addReplacedFiles(int pid, const std::string& root, std::set<std::string>& files) {
  constexpr std::string_view kDeleted = " (deleted)";
  const std::string maps = readFile(fmt::format("/proc/{}/maps", pid)).value_or("");
  for (std::string_view line : splitAt(maps, "\n")) {
    const size_t slash = line.find('/');
    if (!line.ends_with(kDeleted) || slash == line.npos || line[line.find(' ') + 3] != 'x')
      continue;
    line.remove_suffix(kDeleted.size());
    const std::string path(line.substr(slash));
    if (isReplacedByUpdate(path, root)) files.insert(path);
  }
}

// From "systemd 252 (252.39-1)". 0 if it is unknown.
int systemdVersion() {
  const std::string text = runLookup({"systemctl", "--version"}, Millis(2'000)).output;
  int version = 0;
  std::from_chars(text.data() + (text.find(' ') + 1), text.data() + text.size(), version);
  return version;
}

bool doesLogindRemoveIpc() {
  // Without root, the shim itself keeps its login lingering, or reports why it cannot.
  if (::geteuid() != 0 || !isDirectory("/run/systemd/system")) return false;
  const std::set<std::string> off = {"no", "false", "off", "0", "n", "f"};
  return !off.contains(systemdSetting("logind.conf", "RemoveIPC").value());
}

// The process's user, if that is a login account which does not linger. Otherwise empty.
std::string loginWithoutLingering(int pid) {
  const uint64_t uid = realUidOf(pid).value_or(0);
  if (uid <= kLastSystemUid || uid == kUidOfNobody) return {};
  const Result<User> user = lookUpUser(std::to_string(uid));
  return user && !exists("/var/lib/systemd/linger/" + user->name) ? user->name : "";
}

bool isFapolicydInTheWay(const std::string& root, const ProcessTable& table) {
  const std::string rules = readFile("/etc/fapolicyd/compiled.rules").value_or("");
  for (const std::string_view rule : splitAt(rules, "\n"))
    if (rule.starts_with("allow") && rule.ends_with(fmt::format("dir={}/", root))) return false;
  return std::any_of(table.begin(), table.end(), [](const auto& process) {
    return readFile(fmt::format("/proc/{}/comm", process.first), 64) == "fapolicyd\n";
  });
}

protocol::InstanceExam examineInstance(const Host& host, const protocol::GenerationSpec& spec,
                                       int pid, const ProcessTable& table, bool removes_ipc) {
  protocol::InstanceExam exam{.service = spec.service, .index = spec.index};
  if (spec.limit_memory) {
    const Cgroups::MemoryUse use = host.cgroups.memoryUse(GenerationId::of(spec).name());
    if (use.swapped > 0 && use.resident + use.swapped > *spec.limit_memory) {
      exam.memory_limit = *spec.limit_memory;
      exam.swapped = use.swapped;
    }
  }
  if (spec.container) return exam;  // it has its own libraries and shared memory
  if (removes_ipc) exam.ipc_user = loginWithoutLingering(pid);
  if (spec.schedule) return exam;  // its next run loads the new libraries
  std::set<std::string> files;
  for (const int member : processFamilyOf(pid, table)) addReplacedFiles(member, host.root, files);
  exam.replaced_files.assign(files.begin(), files.end());
  return exam;
}

}  // namespace

void examineDistribution(const Host& host, protocol::DoctorReply& reply) {
  if (const auto collector = collectorOfPattern(reply.core_pattern)) {
    reply.core_collector = collectorName(*collector);
    if (collector == Collector::kSystemd)
      reply.collector_limit = systemdCoreLimit(systemdVersion());
  }
  const ProcessTable table = readProcessTable();
  reply.has_fapolicyd = isFapolicydInTheWay(host.root, table);
  const bool removes_ipc = doesLogindRemoveIpc();
  for (const InstanceRecord& record : host.state.data().instances)
    for (const GenerationRecord& one : record.generations) {
      if (one.generation != record.current || !one.process ||
          !aliveProcess(one.process->pid, one.process->start_ticks))
        continue;
      const auto spec = readGeneration(host.root, record.ref, one.generation);
      if (!spec) continue;
      auto exam = examineInstance(host, *spec, one.process->pid, table, removes_ipc);
      if (!exam.replaced_files.empty() || !exam.ipc_user.empty() || exam.swapped > 0)
        reply.instances.push_back(std::move(exam));
    }
}

}  // namespace cctl::shim
