#include "shim/releases/generation_files.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <charconv>
#include <nlohmann/json.hpp>
#include <set>

#include "base/digest.h"
#include "base/file.h"
#include "base/stored_format.h"
#include "base/temporary.h"
#include "model/core/host_paths.h"
#include "model/core/names.h"
#include "model/core/tmp_dir_path.h"
#include "protocol/generation_edits.h"
#include "shim/data/own_account.h"
#include "shim/data/volumes_mark.h"
#include "shim/decide/link_check.h"
#include "shim/os/default_user.h"
#include "shim/os/spawn.h"
#include "shim/releases/container_config.h"
#include "shim/releases/release_manifest.h"
#include "shim/storage/owners.h"

namespace cctl::shim {
namespace {

using protocol::ConfigFile;
using protocol::GenerationSpec;
using protocol::ProbeKind;

constexpr char kSpecCopy[] = "spec.copy.json";
constexpr char kUnfinished[] = ".new-";  // generations on their way
constexpr int kMaxIndex = 999'999;
constexpr int kLastSignal = 64;
// More would overflow where they are counted in nanoseconds or multiplied.
constexpr Millis kLongest = std::chrono::hours(24 * 3650);
constexpr int kMostFailures = 1'000;

bool hasNul(const std::string& text) { return text.find('\0') != std::string::npos; }

std::optional<mode_t> parseMode(std::string_view text) {
  unsigned mode = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), mode, 8);
  if (error != std::errc() || end != text.data() + text.size() || mode > 0777) return std::nullopt;
  return mode;
}

Result<void> checkCommand(const GenerationSpec& spec) {
  if (spec.argv.empty() ? !spec.container : spec.argv.front().empty())
    return fail(Code::kBadInput, "nothing to run: argv is empty");
  if (std::any_of(spec.argv.begin(), spec.argv.end(), hasNul))
    return fail(Code::kBadInput, "a NUL byte in argv");
  for (const auto& [name, value] : spec.env)
    if (name.empty() || name.find('=') != std::string::npos || hasNul(name) || hasNul(value))
      return fail(Code::kBadInput,
                  "\"{}\" cannot be the name of an environment variable, or its "
                  "value holds a NUL byte",
                  name);
  return {};
}

Result<void> checkProbe(const GenerationSpec& spec, const protocol::Probe& probe,
                        std::string_view which) {
  const bool on_port = probe.kind == ProbeKind::kTcp || probe.kind == ProbeKind::kHttp ||
                       probe.kind == ProbeKind::kGrpc;
  if (on_port && spec.ports.count(probe.port) == 0)
    return fail(Code::kBadInput, "the {} probe names port \"{}\", which is not declared", which,
                probe.port);
  if (probe.kind == ProbeKind::kHttp && (probe.path.empty() || probe.path.front() != '/' ||
                                         probe.path.find_first_of(" \r\n") != std::string::npos))
    return fail(Code::kBadInput, "\"{}\" is not a path to probe", probe.path);
  if (constexpr size_t kLongestService = 255;
      probe.kind == ProbeKind::kGrpc && probe.path.size() > kLongestService)
    return fail(Code::kBadInput, "the {} probe names too long a gRPC service", which);
  const auto is_visible = [](char c) { return c > ' ' && c <= '~'; };
  const auto is_status = [](int status) { return status >= 100 && status <= 599; };
  if (!std::all_of(probe.host.begin(), probe.host.end(), is_visible) ||
      !std::all_of(probe.statuses.begin(), probe.statuses.end(), is_status) ||
      (probe.timeout && (probe.timeout->count() < 1 || *probe.timeout > kLongest)))
    return fail(Code::kBadInput, "the {} probe has an invalid host, status or timeout", which);
  if (probe.kind == ProbeKind::kExec &&
      (probe.argv.empty() || std::any_of(probe.argv.begin(), probe.argv.end(), hasNul)))
    return fail(Code::kBadInput, "the {} probe has no command", which);
  return {};
}

Result<void> checkLiveness(const GenerationSpec& spec) {
  if (!spec.live) return {};
  const protocol::Liveness& live = *spec.live;
  if (live.probe.kind == ProbeKind::kNone || live.interval.count() < 1 ||
      live.timeout.count() < 1 || live.failures < 1 || live.interval > kLongest ||
      live.timeout > kLongest || live.failures > kMostFailures)
    return fail(Code::kBadInput, "the liveness probe asks nothing, or never");
  return checkProbe(spec, live.probe, "liveness");
}

Result<void> checkSockets(const GenerationSpec& spec) {
  if (spec.sockets.size() > SpawnRequest::kMaxSockets)
    return fail(Code::kBadInput, "{} sockets, where {} can be passed", spec.sockets.size(),
                SpawnRequest::kMaxSockets);
  for (const std::string& name : spec.sockets)
    if (spec.ports.count(name) == 0)
      return fail(Code::kBadInput, "socket \"{}\" is not a declared port", name);
  return {};
}

Result<void> checkNumbers(const GenerationSpec& spec) {
  if (spec.index < 0 || spec.index > kMaxIndex || spec.generation < 1)
    return fail(Code::kBadInput, "instance {} generation {}: not numbers of an instance",
                spec.index, spec.generation);
  for (const auto& [name, port] : spec.ports)
    if (port < 1 || port > 65535) return fail(Code::kBadInput, "port {}: {}", name, port);
  if (spec.stop_signal < 1 || spec.stop_signal > kLastSignal)
    return fail(Code::kBadInput, "stop signal {}", spec.stop_signal);
  if (spec.log_mode && (*spec.log_mode & ~0777) != 0)
    return fail(Code::kBadInput, "log mode {:o} is not a file mode", *spec.log_mode);
  for (const int cpu : spec.scheduling.cpus)
    if (cpu < 0 || cpu > Scheduling::kHighestCpu) return fail(Code::kBadInput, "CPU {}", cpu);
  const auto& restart = spec.restart;
  if (restart.backoff_min.count() < 0 || restart.backoff_max < restart.backoff_min ||
      restart.limit_count < 0 || restart.memory_for.count() < 0 ||
      restart.limit_window.count() < 0 || spec.start_timeout.count() < 1 ||
      spec.stop_grace.count() < 0 || spec.log_keep < 0)
    return fail(Code::kBadInput, "a duration or count of the spec is negative or turned about");
  if (std::max({restart.backoff_max, restart.limit_window, restart.memory_for, spec.start_timeout,
                spec.stop_grace, spec.saving_grace}) > kLongest)
    return fail(Code::kBadInput, "a duration of the spec is longer than ten years");
  return {};
}

Result<void> checkHookCommands(const GenerationSpec& spec) {
  for (const auto& [name, command] :
       {std::pair("pre_start", &spec.pre_start), std::pair("pre_stop", &spec.pre_stop),
        std::pair("check", &spec.check), std::pair("reload", &spec.reload)}) {
    if (!*command) continue;
    const auto& [argv, timeout] = **command;
    if (argv.empty() || argv.front().empty() || std::any_of(argv.begin(), argv.end(), hasNul) ||
        timeout.count() < 1 || timeout > kLongest)
      return fail(Code::kBadInput, "{} has no valid command or timeout", name);
  }
  if (spec.reload_signal < 0 || spec.reload_signal > kLastSignal)
    return fail(Code::kBadInput, "reload signal {} is not a signal", spec.reload_signal);
  return {};
}

Result<void> checkUdpPorts(const GenerationSpec& spec) {
  for (const std::string& name : spec.udp_ports) {
    if (spec.ports.count(name) == 0)
      return fail(Code::kBadInput, "UDP port \"{}\" is not a declared port", name);
    if (std::count(spec.sockets.begin(), spec.sockets.end(), name) > 0 || spec.ready.port == name ||
        (spec.live && spec.live->probe.port == name))
      return fail(Code::kBadInput, "UDP port \"{}\" cannot be probed or passed as a socket", name);
  }
  return {};
}

Result<void> checkLinks(const GenerationSpec& spec) {
  for (const protocol::Link& link : spec.links) {
    CCTL_CHECK(checkLink(link));
    if (link.service != spec.service || link.local_port < 1 || link.local_port > 65535)
      return fail(Code::kBadInput, "link {} belongs to another service, or has no local port",
                  link.name);
  }
  return {};
}

Result<void> checkJobFields(const GenerationSpec& spec) {
  if (!spec.schedule) return {};
  if (!spec.ports.empty()) return fail(Code::kBadInput, "a scheduled job cannot have ports");
  if (const auto timeout = spec.schedule->timeout;
      timeout && (timeout->count() < 1 || *timeout > kLongest))
    return fail(Code::kBadInput, "the timeout of a job must be between 1ms and ten years");
  return {};
}

Result<void> checkBackupFields(const GenerationSpec& spec) {
  if (!spec.backup) return {};
  const protocol::BackupSpec& backup = *spec.backup;
  const bool has_volume = spec.container && spec.container->volumes.contains(backup.volume);
  if (!spec.stateful || spec.schedule || backup.dump.empty() != backup.load.empty() ||
      (!backup.volume.empty() && !has_volume) || backup.timeout.count() < 1 ||
      backup.timeout > kLongest || backup.max_stop.count() < 0 ||
      backup.max_stop > std::chrono::hours(1))
    return fail(Code::kBadInput, "the backup settings are invalid");
  return {};
}

Result<void> checkContainer(const GenerationSpec& spec) {
  if (!spec.container) return {};
  if (spec.no_release || !spec.shared.empty() || !spec.sockets.empty())
    return fail(Code::kBadInput, "a container needs a release, and has no shared paths or sockets");
  for (const auto& [name, inside] : spec.container->inside_ports)
    if (!spec.ports.contains(name) || inside < 1 || inside > 65535)
      return fail(Code::kBadInput, "the container's port \"{}\" is not declared, or invalid", name);
  for (const auto* sources : {&spec.container->volumes, &spec.container->config_mounts})
    for (const auto& [path, inside] : *sources) CCTL_CHECK(checkRelativePath(path));
  return {};
}

Result<void> checkWorkingPaths(const GenerationSpec& spec) {
  const bool works_in_release = !spec.workdir.empty() && spec.workdir.front() != '/';
  if (hasNul(spec.workdir)) return fail(Code::kBadInput, "a NUL byte in workdir");
  if (spec.no_release && (works_in_release || !spec.shared.empty()))
    return fail(Code::kBadInput,
                "workdir and shared cannot name paths of a release: there is none");
  if (works_in_release && spec.workdir != ".") CCTL_CHECK(checkRelativePath(spec.workdir));
  for (const std::string& path : spec.shared) {
    CCTL_CHECK(checkRelativePath(path));
    for (const std::string& other : spec.shared)
      if (path.starts_with(other + "/"))
        return fail(Code::kBadInput, "shared path {} is inside shared path {}", path, other);
  }
  return {};
}

// ---- writing -----------------------------------------------------------------------------------

struct Owner {
  uid_t uid = static_cast<uid_t>(-1);  // -1: stays
  gid_t gid = static_cast<gid_t>(-1);
};

Result<void> own(const std::string& path, Owner owner) {
  if (::lchown(path.c_str(), owner.uid, owner.gid) != 0) return failErrno(errno, path);
  return {};
}

// Makes the directory, or gives an existing one its owner. Never through a link: below is a place
// where the service's user can write.
Result<void> makeOwnedDir(const std::string& path, mode_t mode, Owner owner) {
  if (::mkdir(path.c_str(), mode) != 0 && errno != EEXIST) return failErrno(errno, path);
  const Fd dir(::open(path.c_str(), O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC));
  if (!dir) return failErrno(errno, path);
  if (::fchown(dir.get(), owner.uid, owner.gid) != 0) return failErrno(errno, path);
  if (::fchmod(dir.get(), mode) != 0) return failErrno(errno, path);
  return {};
}

Owner serviceOwner(const std::optional<User>& user) {
  return user ? Owner{user->uid, user->gid} : Owner{};
}
// Config belongs to the shim's user and the service's group.
Owner configOwner(const std::optional<User>& user) {
  return user ? Owner{static_cast<uid_t>(-1), user->gid} : Owner{};
}

// With a mode such as 0600 or 0700, only the owner can read or execute the file.
bool isForOwnerOnly(const ConfigFile& file) {
  const mode_t mode = *parseMode(file.mode);
  return (mode & 0500 & ~(mode << 3)) != 0;
}

// The config files with the modes that they get on the disk.
std::vector<ConfigFile> filesToWrite(const GenerationSpec& spec) {
  std::vector<ConfigFile> files = spec.config;
  if (spec.private_files && !spec.container)
    for (ConfigFile& file : files)
      file.mode = fmt::format("{:04o}", (*parseMode(file.mode) & 0700) | 0400);
  return files;
}

mode_t confMode(const GenerationSpec& spec) { return spec.container ? 0755 : 0750; }

Result<void> writeConfigFile(const GenerationSpec& spec, const std::string& dir,
                             const ConfigFile& file, const std::optional<User>& user) {
  if (spec.container)
    return writeContainerConfig(*spec.container, dir, file, *parseMode(file.mode));
  const Owner owner = configOwner(user);
  const std::string path = paths::join(dir, file.path);
  for (size_t at = file.path.find('/'); at != std::string::npos; at = file.path.find('/', at + 1))
    CCTL_CHECK(makeOwnedDir(paths::join(dir, file.path.substr(0, at)), 0750, owner));
  // Closed to the group until it belongs to the right one.
  const mode_t mode = *parseMode(file.mode);
  const std::string temporary = path + ".new";
  CCTL_CHECK(replaceFile(temporary, file.content, mode & 0700));
  CCTL_CHECK(own(temporary, isForOwnerOnly(file) ? serviceOwner(user) : owner));
  if (::chmod(temporary.c_str(), mode) != 0) return failErrno(errno, path);
  if (::rename(temporary.c_str(), path.c_str()) != 0) return failErrno(errno, path);
  return {};
}

// Twice: without it nobody could look after what runs. A loss of power can only tear the copy.
Result<void> writeSpec(const std::string& dir, const GenerationSpec& spec) {
  const std::string text = dumpJsonPretty(protocol::encode(spec)) + "\n";
  CCTL_CHECK(replaceFile(paths::join(dir, kSpecCopy), text, 0600, Sync::kNo));
  return replaceFile(paths::join(dir, "spec.json"), text, 0600);
}

Result<GenerationSpec> readSpec(const std::string& path, const protocol::InstanceRef& ref,
                                int generation) {
  CCTL_TRY(const std::string text, readFile(path));
  auto json = parseJson(text);
  if (!json) return fail(json.error().context(path));
  CCTL_CHECK(refuseNewerFormat(*json, 3, path));
  auto spec = protocol::decode<GenerationSpec>(*json);
  if (!spec) return fail(spec.error().context(path));
  if (spec->service != ref.service || spec->index != ref.index || spec->generation != generation)
    return fail(Code::kCorrupt, "{}: belongs to another generation", path);
  if (auto checked = checkSpec(*spec); !checked) return fail(checked.error().context(path));
  return spec;
}

// The program's own files in {{log_dir}} are as private as its output.
mode_t logDirMode(const GenerationSpec& spec) {
  return (spec.log_mode.value_or(0644) & 0004) == 0 ? 0750 : 0755;
}

Result<void> makeSharedDirs(const std::string& root, const GenerationSpec& spec,
                            const std::optional<User>& user) {
  CCTL_CHECK(makeDirs(paths::generationsDir(root, spec.service, spec.index)));
  const Owner owner = serviceOwner(user);
  const std::string logs = paths::logDir(root, spec.service, spec.index);
  if (user) CCTL_CHECK(noteFormerOwners(root, {spec.service, spec.index}, *user));
  CCTL_CHECK(makeOwnedDir(logs, logDirMode(spec), owner));
  CCTL_CHECK(makeOwnedDir(paths::coreDir(root, spec.service, spec.index), 0750, owner));
  CCTL_CHECK(markVolumes(root, {spec.service, spec.index}, spec.container.has_value()));
  // The owners in a volume are not the host's users.
  return makeOwnedDir(paths::dataDir(root, spec.service, spec.index), spec.container ? 0700 : 0750,
                      spec.container ? Owner{0, 0} : owner);
}

Result<void> makeTmpDirIn(const std::string& dir, const std::optional<User>& user) {
  return makeOwnedDir(paths::join(dir, paths::kTmpDirName), 0700, serviceOwner(user));
}

Result<void> fill(const std::string& dir, const GenerationSpec& spec,
                  const std::optional<User>& user) {
  CCTL_CHECK(makeOwnedDir(dir, spec.container ? 0700 : 0755, {}));
  CCTL_CHECK(makeOwnedDir(paths::join(dir, "conf"), confMode(spec), configOwner(user)));
  CCTL_CHECK(makeOwnedDir(paths::join(dir, "run"), 0755, serviceOwner(user)));
  if (!spec.container) CCTL_CHECK(makeTmpDirIn(dir, user));
  for (const ConfigFile& file : filesToWrite(spec))
    CCTL_CHECK(writeConfigFile(spec, paths::join(dir, "conf"), file, user));
  return writeSpec(dir, spec);
}

void removeUnnamed(const std::string& dir, const std::string& relative,
                   const std::set<std::string>& named) {
  const auto names = listDir(relative.empty() ? dir : paths::join(dir, relative));
  if (!names) return;
  for (const std::string& name : *names) {
    const std::string path = relative.empty() ? name : paths::join(relative, name);
    if (named.count(path) > 0) continue;
    struct stat info {};
    const std::string full = paths::join(dir, path);
    if (::lstat(full.c_str(), &info) == 0 && S_ISDIR(info.st_mode))
      removeUnnamed(dir, path, named);
    else
      ::unlink(full.c_str());  // what stays is named by nobody
  }
}

}  // namespace

Result<void> checkConfig(const std::vector<ConfigFile>& config) {
  std::set<std::string> seen;
  for (const ConfigFile& file : config) {
    CCTL_CHECK(checkRelativePath(file.path));
    if (!parseMode(file.mode))
      return fail(Code::kBadInput, "{}: \"{}\" is not a file mode", file.path, file.mode);
    if (!seen.insert(file.path).second) return fail(Code::kBadInput, "{}: stands twice", file.path);
  }
  for (const std::string& path : seen)
    for (size_t at = path.find('/'); at != std::string::npos; at = path.find('/', at + 1))
      if (seen.count(path.substr(0, at)) > 0)
        return fail(Code::kBadInput, "{}: {} is a file", path, path.substr(0, at));
  return {};
}

Result<void> checkSpec(const GenerationSpec& spec) {
  CCTL_CHECK(parseServiceName(spec.service));
  CCTL_CHECK(parseVersion(spec.version));
  CCTL_CHECK(checkNumbers(spec));
  CCTL_CHECK(checkCommand(spec));
  CCTL_CHECK(checkProbe(spec, spec.ready, "readiness"));
  CCTL_CHECK(checkLiveness(spec));
  CCTL_CHECK(checkSockets(spec));
  CCTL_CHECK(checkUdpPorts(spec));
  CCTL_CHECK(checkHookCommands(spec));
  CCTL_CHECK(checkLinks(spec));
  CCTL_CHECK(checkJobFields(spec));
  CCTL_CHECK(checkBackupFields(spec));
  if (!spec.data_of.empty()) CCTL_CHECK(parseServiceName(spec.data_of));
  CCTL_CHECK(checkWorkingPaths(spec));
  CCTL_CHECK(checkContainer(spec));
  return checkConfig(spec.config);
}

Result<std::optional<User>> userOf(const GenerationSpec& spec) {
  if (userNameOf(spec).empty() || spec.container) return std::nullopt;
  CCTL_CHECK(ensureAutoAccount(spec.user));
  CCTL_TRY(User user, lookUpUser(userNameOf(spec)));
  if (::geteuid() == 0) return user;
  if (user.uid == ::geteuid()) return std::nullopt;
  return fail(Code::kRefused,
              "{} is to run as {}, but the shim of this host runs as {}: bootstrap it with "
              "`become: sudo`",
              spec.service, spec.user, thisUser().name);
}

// What shims that were killed have left half written of this instance's generations.
static void removeUnfinished(const std::string& root, const protocol::InstanceRef& ref) {
  const std::string dir = paths::generationsDir(root, ref.service, ref.index);
  const auto names = listDir(dir);
  if (!names) return;
  for (const std::string& name : *names) {
    const std::string path = paths::join(dir, name);
    if (name.starts_with(kUnfinished)) {
      [[maybe_unused]] const auto removed = removeTree(path);  // or the next time
    } else {
      removeTemporaries(path);
      removeTemporaries(paths::join(path, "conf"));
    }
  }
}

Result<void> writeGeneration(const std::string& root, const GenerationSpec& spec) {
  CCTL_TRY(const std::optional<User> user, userOf(spec));
  const auto number = static_cast<uint64_t>(spec.generation);
  const std::string final_dir = paths::generationDir(root, spec.service, spec.index, number);
  const protocol::InstanceRef ref{spec.service, spec.index};
  if (exists(final_dir)) {
    const auto there = readGeneration(root, ref, spec.generation);
    if (there && *there == spec) return {};
    return fail(Code::kRefused,
                "generation {} of {}/{} exists with other content; allocate a new one",
                spec.generation, spec.service, spec.index);
  }
  removeUnfinished(root, ref);
  CCTL_CHECK(makeSharedDirs(root, spec, user));
  const std::string dir = paths::join(paths::generationsDir(root, spec.service, spec.index),
                                      kUnfinished + randomHex(6));
  auto filled = fill(dir, spec, user);
  if (filled && ::rename(dir.c_str(), final_dir.c_str()) != 0) filled = failErrno(errno, final_dir);
  if (!filled) {
    [[maybe_unused]] const auto removed = removeTree(dir);  // the first error is what matters
    return filled;
  }
  return syncDir(paths::generationsDir(root, spec.service, spec.index));
}

Result<void> writeGenerationFiles(const std::string& dir, const GenerationSpec& spec) {
  CCTL_TRY(const std::optional<User> user, userOf(spec));
  return fill(dir, spec, user);
}

Result<void> makeTmpDir(const std::string& root, const GenerationSpec& spec) {
  CCTL_TRY(const std::optional<User> user, userOf(spec));
  const auto number = static_cast<uint64_t>(spec.generation);
  return makeTmpDirIn(paths::generationDir(root, spec.service, spec.index, number), user);
}

Result<void> claimDirs(const std::string& root, const GenerationSpec& spec) {
  CCTL_TRY(const std::optional<User> user, userOf(spec));
  return makeSharedDirs(root, spec, user);
}

Result<void> restoreFiles(const std::string& root, const GenerationSpec& spec) {
  const auto number = static_cast<uint64_t>(spec.generation);
  if (!exists(paths::generationDir(root, spec.service, spec.index, number)))
    return writeGeneration(root, spec);
  for (const auto& dir : {paths::dataDir, paths::logDir, paths::coreDir}) {
    if (exists(dir(root, spec.service, spec.index))) continue;
    return claimDirs(root, spec);
  }
  return {};
}

Result<GenerationSpec> readGeneration(const std::string& root, const protocol::InstanceRef& ref,
                                      int generation) {
  const auto number = static_cast<uint64_t>(generation);
  auto spec = readSpec(paths::specFile(root, ref.service, ref.index, number), ref, generation);
  if (spec || spec.error().code == Code::kRefused) return spec;
  const std::string dir = paths::generationDir(root, ref.service, ref.index, number);
  auto copy = readSpec(paths::join(dir, kSpecCopy), ref, generation);
  if (!copy) return spec;
  [[maybe_unused]] const auto mended = writeSpec(dir, *copy);  // or the next time
  return copy;
}

void mendSpec(const std::string& root, const protocol::InstanceRef& ref, int generation) {
  const std::string dir =
      paths::generationDir(root, ref.service, ref.index, static_cast<uint64_t>(generation));
  const auto text = readFile(paths::join(dir, "spec.json"));
  const auto copy = readFile(paths::join(dir, kSpecCopy));
  if (text && copy && *text == *copy) return;
  const auto spec = readGeneration(root, ref, generation);
  if (!spec) return;
  [[maybe_unused]] const auto mended = writeSpec(dir, *spec);  // or the next time
}

Result<std::vector<std::string>> restoreConfig(const std::string& root,
                                               const GenerationSpec& spec) {
  const std::string conf = paths::join(
      paths::generationDir(root, spec.service, spec.index, static_cast<uint64_t>(spec.generation)),
      "conf");
  std::vector<std::string> restored;
  for (const ConfigFile& file : filesToWrite(spec)) {
    const std::string path = paths::join(conf, file.path);
    const bool is_intact = readFile(path) == file.content;
    if (is_intact && !isForOwnerOnly(file)) continue;
    CCTL_TRY(const std::optional<User> user, userOf(spec));
    if (is_intact) {  // version 0.1.0 left such a file to root
      if (user) CCTL_CHECK(own(path, serviceOwner(user)));
      continue;
    }
    CCTL_CHECK(makeOwnedDir(conf, confMode(spec), configOwner(user)));
    CCTL_CHECK(writeConfigFile(spec, conf, file, user));
    restored.push_back(file.path);
  }
  return restored;
}

Result<void> rewriteConfig(const std::string& root, const GenerationSpec& spec) {
  CCTL_TRY(const std::optional<User> user, userOf(spec));
  const std::string dir =
      paths::generationDir(root, spec.service, spec.index, static_cast<uint64_t>(spec.generation));
  const std::string conf = paths::join(dir, "conf");
  std::set<std::string> named;
  for (const ConfigFile& file : filesToWrite(spec)) {
    CCTL_CHECK(writeConfigFile(spec, conf, file, user));
    named.insert(file.path);
  }
  removeUnnamed(conf, "", named);
  if (protocol::usesTmpDir(spec)) CCTL_CHECK(makeTmpDirIn(dir, user));  // older shims made none
  CCTL_CHECK(makeOwnedDir(paths::logDir(root, spec.service, spec.index), logDirMode(spec),
                          serviceOwner(user)));
  return writeSpec(dir, spec);
}

Result<void> linkCurrent(const std::string& root, const protocol::InstanceRef& ref,
                         int generation) {
  return replaceLink(paths::currentLink(root, ref.service, ref.index),
                     "generations/" + std::to_string(generation));
}

}  // namespace cctl::shim
