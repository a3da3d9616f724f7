#include "shim/control/doctor.h"

#include <fcntl.h>
#include <fmt/ranges.h>
#include <linux/capability.h>
#include <sys/resource.h>
#include <sys/statvfs.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <algorithm>
#include <charconv>
#include <nlohmann/json.hpp>

#include "base/file.h"
#include "base/text.h"
#include "model/core/host_paths.h"
#include "model/core/utf8.h"
#include "shim/control/distribution_exam.h"
#include "shim/install/boot_hook.h"
#include "shim/launch/tool_plans.h"
#include "shim/nat/host_setup.h"
#include "shim/os/sealed_file.h"
#include "shim/releases/generation_files.h"
#include "shim/releases/private_files.h"
#include "shim/supervise/cores.h"

namespace cctl::shim {
namespace {

std::string lineOf(const std::string& path) {
  const auto text = readFile(path, 1u << 16);
  return text ? text->substr(0, text->find('\n')) : std::string();
}

std::string kindName(BootHook::Kind kind) {
  switch (kind) {
    case BootHook::Kind::kSystemd:
      return "systemd";
    case BootHook::Kind::kCronDir:
      return "cron.d";
    case BootHook::Kind::kCrontab:
      return "crontab";
    case BootHook::Kind::kNone:
      break;
  }
  return {};
}

// Where, what, and what to do.
void note(protocol::DoctorReply& reply, const std::string& problem, const std::string& mend) {
  reply.problems.push_back(problem + "; " + mend);
  reply.repairs[problem] = mend;
}

void noteDisk(const std::string& root, protocol::DoctorReply& reply) {
  struct statvfs info {};
  if (::statvfs(root.c_str(), &info) != 0) return;
  const auto unit = static_cast<uint64_t>(info.f_frsize);
  reply.disk_total = info.f_blocks * unit;
  // As the shim sees it: root may use what is reserved, others may not.
  reply.disk_free = (::geteuid() == 0 ? info.f_bfree : info.f_bavail) * unit;
  reply.inodes_total = info.f_files;
  reply.inodes_free = info.f_favail;
  if (takesNothing(paths::shimStateDir(root)))
    note(reply, root + " is on a disk that nothing can be written to",
         "services run on, and nothing can be deployed, stopped for good or put on record: see "
         "dmesg there for why, and mount it read-write");
}

// CAP_SYS_RESOURCE (capabilities(7)), which root lacks in some containers.
bool mayRaiseLimits() {
  __user_cap_header_struct header{_LINUX_CAPABILITY_VERSION_3, 0};
  __user_cap_data_struct data[_LINUX_CAPABILITY_U32S_3] = {};
  return ::syscall(SYS_capget, &header, data) == 0 &&
         (data[CAP_TO_INDEX(CAP_SYS_RESOURCE)].effective & CAP_TO_MASK(CAP_SYS_RESOURCE)) != 0;
}

// Nothing where a service can be given any.
std::optional<uint64_t> hardLimit(int resource) {
  rlimit limit{};
  if (::getrlimit(static_cast<__rlimit_resource_t>(resource), &limit) != 0 ||
      limit.rlim_max == RLIM_INFINITY || mayRaiseLimits())
    return std::nullopt;
  return limit.rlim_max;
}

std::map<std::string, uint64_t> hardLimits() {
  std::map<std::string, uint64_t> limits;
  const std::pair<const char*, int> named[] = {
      {"nproc", RLIMIT_NPROC}, {"memlock", RLIMIT_MEMLOCK}, {"stack", RLIMIT_STACK}};
  for (const auto& [name, resource] : named)
    if (const auto most = hardLimit(resource)) limits[name] = *most;
  return limits;
}

// The kernel makes none for cores. What a pattern fills in is not looked at.
bool lacksDirectory(const std::string& core_pattern) {
  const std::string fixed = core_pattern.substr(0, core_pattern.find('%'));
  return fixed.starts_with('/') && !isDirectory(fixed.substr(0, fixed.rfind('/') + 1));
}

// The most that a service can be given: root may go beyond its own limit, up to the kernel's.
uint64_t mostFiles(const std::string& proc) {
  rlimit limit{};
  if (::getrlimit(RLIMIT_NOFILE, &limit) != 0) return 0;
  if (!mayRaiseLimits()) return limit.rlim_max;
  const std::string text = lineOf(proc + "/sys/fs/nr_open");
  uint64_t most = 0;
  std::from_chars(text.data(), text.data() + text.size(), most);
  return most > 0 ? most : limit.rlim_max;
}

// Takes a process that is known to come back, with its services untouched.
std::string startAnew() {
  return fmt::format("kill -9 {} there (another takes its place at once, and services go on)",
                     ::getpid());
}

// A file of the names that was damaged at the start: written again by now, or removed. Or a
// directory of theirs that could not be made then.
bool isMended(const std::string& problem) {
  const std::string path = problem.substr(0, problem.find(": "));
  if (isDirectory(path)) return true;
  const auto text = readFile(path, 256u << 20);
  if (!text) return text.error().code == Code::kNotFound;
  const auto json = parseJson(*text);
  return json && json->is_object() && json->contains("format");
}

// A record that was damaged at the start: written again by now, or removed.
bool isMendedRecord(const std::string& problem) {
  const std::string path = problem.substr(0, problem.find(": "));
  const auto record = readSealed(path, "release");
  return record || record.error().code == Code::kNotFound;
}

// The shim has it in its memory, too.
void noteRemovedState(const Host& host, protocol::DoctorReply& reply) {
  const bool state_gone = host.state.isSettled() && !exists(paths::stateFile(host.root));
  if (state_gone) host.state.touch();
  if (!host.store.restoreRecords() && !state_gone) return;
  note(reply,
       fmt::format("files of {} were removed externally: they are written again",
                   paths::shimStateDir(host.root)),
       "no repair is needed: find out which user or program changes files there");
}

// Directories that the shim makes again when the instance starts.
void noteRemovedDirs(const std::string& root, const InstanceRecord& record,
                     protocol::DoctorReply& reply) {
  const auto& [service, index] = record.ref;
  std::vector<std::string> gone;
  const auto look = [&](const std::string& dir) {
    if (!exists(dir)) gone.push_back(dir);
  };
  for (const GenerationRecord& generation : record.generations)
    if (generation.prepared && (generation.generation == record.current || generation.up))
      look(
          paths::generationDir(root, service, index, static_cast<uint64_t>(generation.generation)));
  if (record.current != 0)
    for (const auto& dir : {paths::dataDir, paths::coreDir, paths::logDir})
      look(dir(root, service, index));
  if (gone.empty()) return;
  std::string mend = fmt::format("clusterctl restart {}/{}", service, index);
  if (gone.back() == paths::logDir(root, service, index))
    mend += ", then, for its log, " + startAnew();
  note(reply, fmt::format("removed externally: {}", fmt::join(gone, ", ")), mend);
}

// What it is started from, and the record of its release, without which nothing of it is started.
void noteLostFiles(const Host& host, const InstanceRecord& record, protocol::DoctorReply& reply) {
  const auto& [service, index] = record.ref;
  const auto generation = static_cast<uint64_t>(record.current);
  if (!exists(paths::generationDir(host.root, service, index, generation))) return;  // told as such
  const auto spec = readGeneration(host.root, record.ref, record.current);
  if (!spec)
    return note(
        reply,
        fmt::format("{}/{} could not be started again: {}", service, index, spec.error().message),
        fmt::format("clusterctl deploy --force {} VERSION", service));
  if (spec->no_release || host.store.find(service, spec->version) != nullptr) return;
  if (exists(host.store.recordPath(service, spec->version))) return;  // damaged, and told as such
  note(reply,
       fmt::format("{}/{} could not be started again: {} {} is not installed any more", service,
                   index, service, spec->version),
       fmt::format("clusterctl deploy {} {}", service, spec->version));
}

void noteReadableKeys(const Host& host, protocol::DoctorReply& reply) {
  for (const ReleaseManifest* release : host.store.releases(""))
    if (const auto keys = findReadableKeys(host.store, *release); !keys.empty())
      note(reply,
           fmt::format("every user can read the private key in {} of {} {}",
                       printable(fmt::format("{}", fmt::join(keys, ", ")), 500), release->service,
                       release->version),
           "rotate the key, and deploy a new version, which keeps it private");
}

// A state that could not be read was moved aside at the start of some shim.
void noteDamagedState(const std::string& root, protocol::DoctorReply& reply) {
  const std::string dir = paths::shimStateDir(root);
  const auto names = listDir(dir);
  if (!names) return;
  for (const std::string& name : *names)
    if (name.find(".damaged-") != std::string::npos)
      note(reply, paths::join(dir, name) + ": a damaged state, set aside",
           "it may be removed: `clusterctl events` shows which state was rebuilt");
}

}  // namespace

std::pair<int, int> parseLocalPortRange(std::string_view text) {
  const size_t gap = text.find_first_of(" \t");
  if (gap == std::string_view::npos) return {0, 0};
  int low = 0, high = 0;
  const auto first = std::from_chars(text.data(), text.data() + gap, low);
  const size_t second = text.find_first_not_of(" \t", gap);
  if (first.ec != std::errc() || second == std::string_view::npos) return {0, 0};
  const auto last = std::from_chars(text.data() + second, text.data() + text.size(), high);
  if (last.ec != std::errc() || low < 1 || high > 65535 || low > high) return {0, 0};
  return {low, high};
}

protocol::DoctorReply examineHost(const Host& host, const std::string& proc) {
  protocol::DoctorReply reply;
  reply.now = host.loop.clock().wall();
  reply.lacks_restic = planRestic({}, {}).path.empty();
  const BootHook hook = findBootHook(host.root, host.identity.cluster, proc);
  reply.boot_hook = kindName(hook.kind);
  reply.boot_hook_problem = hook.reason;
  const CorePattern pattern = readCorePattern(proc);
  reply.core_pattern = pattern.text;
  reply.core_uses_pid = pattern.uses_pid;
  reply.core_directory_missing = lacksDirectory(pattern.text);
  std::tie(reply.local_port_low, reply.local_port_high) =
      parseLocalPortRange(lineOf(proc + "/sys/net/ipv4/ip_local_port_range"));
  reply.local_ports_reserved = lineOf(proc + "/sys/net/ipv4/ip_local_reserved_ports");
  examineDistribution(host, reply);
  noteDisk(host.root, reply);
  reply.nofile_hard = mostFiles(proc);
  reply.core_hard = hardLimit(RLIMIT_CORE);
  reply.hard_limits = hardLimits();
  reply.cgroup = host.cgroups.kind().name;
  reply.cgroup_problem = host.cgroups.kind().problem;
  host.journal.noticeRemoved();
  host.journal.flush();  // there may be room again for what is to be told
  for (const std::string& problem : host.journal.problems())
    note(reply, problem,
         "the journal continues, and no repair is needed: check for a power loss, or for a program "
         "that changes files there");
  if (const uint64_t dropped = host.journal.dropped(); dropped > 0)
    note(reply,
         fmt::format("{}: cannot be written, {} lost so far", paths::journalDir(host.root),
                     counted(dropped, "event")),
         "make room on its disk, or repair the disk");
  if (!host.state.problem().empty())
    note(reply, host.state.problem() + ": a power loss would undo the latest starts and stops",
         "make room on its disk, or repair the disk");
  for (const std::string& problem : host.store.problems())
    if (!isMendedRecord(problem)) note(reply, problem, "deploying that version again writes it");
  noteDamagedState(host.root, reply);
  noteReadableKeys(host, reply);
  noteRemovedState(host, reply);
  for (const InstanceRecord& record : host.state.data().instances) {
    noteRemovedDirs(host.root, record, reply);
    noteLostFiles(host, record, reply);
  }
  if (const auto nat = readNatState(); nat && !nat->problem.empty() && hasNatContainers())
    note(reply, "containers have lost their outbound traffic", nat->problem);
  if (host.socket_problems)
    for (const std::string& problem : host.socket_problems())
      note(reply, problem, "see to its path and its disk: the shim tries again each second");
  return reply;
}

void examineNames(const Names& names, protocol::DoctorReply& reply) {
  for (const std::string& problem : names.problems())
    if (!isMended(problem))
      note(reply, problem,
           "clusterctl sync, which writes it again where it belongs to a service, and else remove "
           "it");
  const std::vector<std::string> touched = names.touchedFiles();
  if (touched.empty()) return;
  const std::string more =
      touched.size() == 1 ? "" : fmt::format(" and {}", counted(touched.size() - 1, "other file"));
  note(reply,
       fmt::format("removed or changed externally: {}{}: clients that read endpoints from there "
                   "find none, or old ones",
                   touched.front(), more),
       "clusterctl sync, which writes it again");
}

}  // namespace cctl::shim
