#include "shim/supervise/cores.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <charconv>
#include <csignal>
#include <list>
#include <map>

#include "base/core_file.h"
#include "base/file.h"
#include "model/core/host_paths.h"
#include "model/core/mapped_path.h"
#include "shim/os/child.h"
#include "shim/prepare/linked_release.h"
#include "shim/releases/generation_files.h"
#include "shim/supervise/collected_cores.h"
#include "shim/supervise/crash_files.h"

namespace cctl::shim {
namespace {

using protocol::Core;
using protocol::Event;
using protocol::EventKind;

constexpr std::string_view kPrefix = "core.";
constexpr std::string_view kReportPrefix = "hs_err_pid";
constexpr std::string_view kReportSuffix = ".log";
constexpr Millis kSlack{2'000};      // between a file's time and the shim's own clock readings
constexpr Millis kCopyWait{10'000};  // for copies from a collector; a client waits 15 s
constexpr size_t kJournalBatch = 256;
constexpr size_t kMostNote = 4096;

std::optional<int> parseNumber(std::string_view text, int least) {
  int number = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), number);
  if (error != std::errc() || end != text.data() + text.size() || number < least)
    return std::nullopt;
  return number;
}

// "2026-11-23T10:00:00Z" without what file names are better without: "20261123T100000Z".
std::string compactTime(WallTime at) {
  std::string text = formatTime(std::chrono::floor<std::chrono::seconds>(at));
  std::erase_if(text, [](char c) { return c == '-' || c == ':'; });
  return text;
}

std::optional<WallTime> parseCompactTime(std::string_view text) {
  if (text.size() != 16) return std::nullopt;
  const std::string full = fmt::format("{}-{}-{}:{}:{}", text.substr(0, 4), text.substr(4, 2),
                                       text.substr(6, 5), text.substr(11, 2), text.substr(13));
  const auto time = parseTime(full);
  return time ? std::optional(*time) : std::nullopt;
}

// A character, or none: anything of any length.
using Glob = std::vector<std::optional<char>>;

void add(Glob& glob, std::string_view text) { glob.insert(glob.end(), text.begin(), text.end()); }

void addSpecifier(Glob& glob, char specifier, const CrashedProcess& process) {
  switch (specifier) {
    case '%':
      return add(glob, "%");
    case 'p':
      if (process.pid > 0) return add(glob, std::to_string(process.pid));
      break;
    case 's':
      if (process.signal > 0) return add(glob, std::to_string(process.signal));
      break;
    default:  // e E t h u g d c P i I f …: the time of the file has to do for these
      break;
  }
  glob.emplace_back(std::nullopt);
}

Glob globOf(std::string_view pattern, bool uses_pid, const CrashedProcess& process) {
  Glob glob;
  bool has_pid = false;
  for (size_t i = 0; i < pattern.size(); ++i) {
    if (pattern[i] != '%') {
      glob.emplace_back(pattern[i]);
    } else if (++i < pattern.size()) {  // the kernel drops a lone one at the end
      has_pid |= pattern[i] == 'p';
      addSpecifier(glob, pattern[i], process);
    }
  }
  if (uses_pid && !has_pid) {
    add(glob, ".");
    addSpecifier(glob, 'p', process);
  }
  return glob;
}

// Goes back to the last wildcard only: a service chooses these names, and must not be able to make
// the search long.
bool matches(const Glob& glob, std::string_view name) {
  size_t at = 0, taken = 0, star = glob.size(), star_taken = 0;
  while (taken < name.size()) {
    if (at < glob.size() && !glob[at]) {
      star = at++;
      star_taken = taken;
    } else if (at < glob.size() && *glob[at] == name[taken]) {
      ++at, ++taken;
    } else if (star < glob.size()) {
      at = star + 1;
      taken = ++star_taken;
    } else {
      return false;
    }
  }
  while (at < glob.size() && !glob[at]) ++at;
  return at == glob.size();
}

// Relative to the release, or absolute. Empty if the core does not name it.
std::string executableOfCore(const std::string& dir, const Core& core, int file) {
  const std::string program = readMappedFiles(file).program;
  if (!program.empty()) {
    const std::string inside = pathInRelease(program, core.service, core.version);
    return inside.empty() ? program : inside;
  }
  struct stat info {};
  const auto note = openPlainFile(AT_FDCWD, paths::join(dir, executableNoteOf(core.name)), info);
  return note ? readAll(note->get(), kMostNote).value_or("") : "";
}

}  // namespace

bool matchesCorePattern(std::string_view pattern, bool uses_pid, const CrashedProcess& process,
                        std::string_view name) {
  return matches(globOf(pattern, uses_pid, process), name);
}

std::string programOf(const std::string& root, const protocol::GenerationSpec& spec) {
  if (spec.container) return {};
  const std::string release = effectiveReleaseDir(root, spec) + "/";
  const std::string& program = spec.argv.front();
  return program.starts_with(release) ? program.substr(release.size()) : program;
}

std::string coreFileName(const CoreName& name) {
  return fmt::format("{}{}.{}.{}", kPrefix, name.version, name.pid, compactTime(name.at));
}

std::optional<CoreName> parseCoreFileName(std::string_view name) {
  if (!name.starts_with(kPrefix)) return std::nullopt;
  name.remove_prefix(kPrefix.size());
  const size_t time = name.rfind('.');
  if (time == std::string_view::npos || time == 0) return std::nullopt;
  const size_t pid = name.rfind('.', time - 1);  // a version has dots of its own
  if (pid == std::string_view::npos || pid == 0) return std::nullopt;
  const auto at = parseCompactTime(name.substr(time + 1));
  const auto number = parseNumber(name.substr(pid + 1, time - pid - 1), 1);
  if (!at || !number) return std::nullopt;
  return CoreName{std::string(name.substr(0, pid)), *number, *at};
}

std::string reportFileName(const CoreName& name) {
  return fmt::format("{}{}.{}.{}{}", kReportPrefix, name.pid, name.version, compactTime(name.at),
                     kReportSuffix);
}

std::optional<CoreName> parseReportFileName(std::string_view name) {
  if (!name.starts_with(kReportPrefix) || !name.ends_with(kReportSuffix)) return std::nullopt;
  name.remove_prefix(kReportPrefix.size());
  name.remove_suffix(kReportSuffix.size());
  const size_t version = name.find('.'), time = name.rfind('.');
  if (version == std::string_view::npos || version + 1 >= time) return std::nullopt;
  const auto at = parseCompactTime(name.substr(time + 1));
  const auto pid = parseNumber(name.substr(0, version), 1);
  if (!at || !pid) return std::nullopt;
  return CoreName{std::string(name.substr(version + 1, time - version - 1)), *pid, *at};
}

std::string executableNoteOf(const std::string& core) { return "." + core + ".executable"; }

std::string copyMarkOf(const std::string& core) { return "." + core + ".copied"; }

// A name has seconds; which of two within one is the newer, the files tell.
WallTime timeOfKeptFile(const std::optional<CoreName>& name, const struct stat& info) {
  const WallTime written(
      Millis(int64_t{info.st_mtim.tv_sec} * 1000 + info.st_mtim.tv_nsec / 1'000'000));
  return !name || std::chrono::floor<std::chrono::seconds>(written) == name->at ? written
                                                                                : name->at;
}

bool isInLifetime(WallTime at, WallTime started, WallTime ended) {
  return at + kSlack >= started && at <= ended + kSlack;
}

Result<Fd> openPlainFile(int dir, const std::string& name, struct stat& info) {
  Fd fd(::openat(dir, name.c_str(), O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_NOCTTY | O_CLOEXEC));
  if (!fd || ::fstat(fd.get(), &info) != 0) return failErrno(errno, name);
  if (!S_ISREG(info.st_mode) || info.st_nlink != 1)
    return fail(Code::kRefused, "{} is not a plain file", name);
  return fd;
}

bool isCoreOf(const CoreName& name, const Event& exit) {
  const protocol::ExitReport& report = *exit.exit;
  return name.pid == report.pid && name.version == exit.version &&
         isInLifetime(name.at, report.at - report.uptime, report.at);
}

std::vector<protocol::InstanceRef> withCoreDirs(const std::string& root,
                                                const std::string& service) {
  std::vector<protocol::InstanceRef> found;
  const auto services = listDir(paths::servicesDir(root));
  for (const std::string& one : services ? *services : std::vector<std::string>()) {
    if (!service.empty() && one != service) continue;
    const auto names = listDir(paths::instancesDir(root, one));
    for (const std::string& name : names ? *names : std::vector<std::string>())
      if (const auto index = parseNumber(name, 0);
          index && exists(paths::coreDir(root, one, *index)))
        found.push_back({one, *index});
  }
  return found;
}

Result<Fd> openCore(const std::string& root, const protocol::CoreReadRequest& request) {
  const std::string& name = request.name;
  if (name.empty() || name.front() == '.' || name.find('/') != std::string::npos ||
      name.find('\0') != std::string::npos)
    return fail(Code::kBadInput, "\"{}\" is not the name of a core", name);
  struct stat info {};
  const auto& [service, index] = request.instance;
  auto file =
      openPlainFile(AT_FDCWD, paths::join(paths::coreDir(root, service, index), name), info);
  if (!file && file.error().code == Code::kNotFound)
    return fail(Code::kNotFound, "{}/{} has no core {}", service, index, name);
  return file;
}

// ---- cores -------------------------------------------------------------------------------------

namespace {

// Reads the journal in slices for the exits with a core, collects what nobody has collected yet (a
// shim that was not there at the exit, or was not told of it), and tells what lies in the core
// directories.
class Cores final : public Request, public std::enable_shared_from_this<Cores> {
 public:
  Cores(Host& host, const protocol::CoresRequest& request, const Responder& responder)
      : host_(host), request_(request), responder_(responder) {}

  void step() {
    const auto events = host_.journal.read(after_, std::nullopt, kJournalBatch);
    for (const Event& event : events) remember(event);
    if (!events.empty()) after_ = events.back().seq;
    if (events.size() == kJournalBatch) return next();
    collectLeft();
    if (copies_.empty()) return tell();
    copy_timer_ = host_.loop.after(kCopyWait, [this] { tell(); });
  }

 private:
  void next() {
    host_.loop.soon([weak = weak_from_this()] {
      if (const auto alive = weak.lock()) alive->step();
    });
  }

  void remember(const Event& event) {
    if (!event.exit || (!event.exit->core && event.exit->signal != SIGABRT)) return;
    if (request_.service.empty() || request_.service == event.service)
      exits_[{event.service, event.index}].push_back(event);
  }

  // Newest first: a name without a pid is overwritten by each.
  void collectLeft() {
    const CorePattern pattern = readCorePattern();
    for (const auto& [ref, events] : exits_)
      for (size_t age = 0; age < std::min(events.size(), kMaxCores); ++age) {
        const Event& event = events[events.size() - 1 - age];
        const protocol::ExitReport& exit = *event.exit;
        if (exit.core_file.starts_with(paths::coreDir(host_.root, ref.service, ref.index)) &&
            exists(exit.core_file))
          continue;
        CrashedProcess process{
            ref, event.version, exit.pid, exit.signal.value_or(0), exit.at - exit.uptime, exit.at};
        process.is_found_by_listing = true;
        process.start_ticks = exit.start_ticks;
        if (const auto spec = readGeneration(host_.root, ref, event.generation)) {
          process.working_dirs = {startDirOf(host_.root, *spec)};
          process.core_limit = spec->leavesCores() ? *spec->limit_core : 0;
        }
        collectCrashReport(host_.root, process, &host_.loop);
        if (exit.core) collectCore(host_.root, pattern, process, &host_.loop);
        if (exit.core) awaitCopy(startCopyFromCollector(host_.root, pattern, process));
      }
  }

  void awaitCopy(int worker) {
    if (worker < 0) return;
    copies_.emplace_back(host_.loop, worker, openPidfd(worker), [this](const auto&) {
      const auto has_ended = [](const Child& copy) { return copy.pid() == 0; };
      if (copy_timer_.pending() && std::all_of(copies_.begin(), copies_.end(), has_ended))
        copy_timer_ = host_.loop.after(Millis(0), [this] { tell(); });
    });
  }

  void tell() {
    std::vector<Core> cores;
    for (const protocol::InstanceRef& ref : withCoreDirs(host_.root, request_.service)) {
      collectCoresOfWorkers(host_, ref);
      addCoresOf(ref, cores);
    }
    std::stable_sort(cores.begin(), cores.end(),
                     [](const Core& a, const Core& b) { return a.at > b.at; });
    for (const Core& core : cores) responder_.item(protocol::encodeReply(core));
    responder_.reply(protocol::encodeReply(protocol::Empty{}));
  }

  void addCoresOf(const protocol::InstanceRef& ref, std::vector<Core>& cores) {
    const std::string dir = paths::coreDir(host_.root, ref.service, ref.index);
    const auto names = listDir(dir);
    if (!names) return;
    for (const std::string& name : *names) {
      if (name.front() == '.') continue;  // a note
      struct stat info {};
      const auto file = openPlainFile(AT_FDCWD, paths::join(dir, name), info);
      Core core;
      core.is_report = parseReportFileName(name).has_value();
      if (!file) continue;
      core.service = ref.service;
      core.index = ref.index;
      core.name = name;
      core.size = static_cast<uint64_t>(info.st_size);
      if (const auto notes = readCoreNotes(file->get())) core.signal = notes->signal;
      describe(ref, info, core);
      if (!core.is_report) {
        core.executable = executableOfCore(dir, core, file->get());
        if (core.executable.empty()) core.executable = programOfVersion(ref, core.version);
        const uint64_t full_size = fullCoreSize(file->get());
        core.truncated = full_size > core.size;
        if (core.truncated) core.full_size = full_size;
      }
      cores.push_back(std::move(core));
    }
  }

  // For a core that is too short to name its program.
  std::string programOfVersion(const protocol::InstanceRef& ref, const std::string& version) const {
    if (const InstanceRecord* record = host_.state.find(ref))
      for (const GenerationRecord& one : record->generations)
        if (const auto spec = readGeneration(host_.root, ref, one.generation);
            spec && spec->version == version)
          return programOf(host_.root, *spec);
    return {};
  }

  // From its name, then from the exit that made it.
  void describe(const protocol::InstanceRef& ref, const struct stat& info, Core& core) {
    const auto parsed =
        core.is_report ? parseReportFileName(core.name) : parseCoreFileName(core.name);
    core.at = timeOfKeptFile(parsed, info);
    if (parsed) {
      core.version = parsed->version;
      core.pid = parsed->pid;
    }
    const Event* exit = exitOf(ref, core.name, parsed);
    if (exit) {
      core.version = exit->version;
      core.pid = exit->exit->pid;
      core.signal = exit->exit->signal.value_or(0);
    }
    if (const ReleaseManifest* release = host_.store.find(ref.service, core.version))
      core.release_digest = release->digest;
  }

  // The newest exit that a name of ours is of, or whose pid is among the numbers of another's.
  const Event* exitOf(const protocol::InstanceRef& ref, const std::string& name,
                      const std::optional<CoreName>& ours) const {
    const auto known = exits_.find(ref);
    if (known == exits_.end()) return nullptr;
    for (auto event = known->second.rbegin(); event != known->second.rend(); ++event)
      if (ours ? isCoreOf(*ours, *event) : hasNumber(name, event->exit->pid)) return &*event;
    return nullptr;
  }

  static bool hasNumber(std::string_view name, int number) {
    const std::string wanted = std::to_string(number);
    const auto digit = [&](size_t i) {
      return i < name.size() && name[i] >= '0' && name[i] <= '9';
    };
    for (size_t at = name.find(wanted); at != std::string_view::npos;
         at = name.find(wanted, at + 1))
      if (!(at > 0 && digit(at - 1)) && !digit(at + wanted.size())) return true;
    return false;
  }

  Host& host_;
  protocol::CoresRequest request_;
  Responder responder_;
  uint64_t after_ = 0;
  std::map<protocol::InstanceRef, std::vector<Event>> exits_;
  std::list<Child> copies_;  // they continue after the reply
  Timer copy_timer_;
};

}  // namespace

std::shared_ptr<Request> beginCores(Host& host, const protocol::CoresRequest& request,
                                    const Responder& responder) {
  auto cores = std::make_shared<Cores>(host, request, responder);
  host.loop.soon([weak = std::weak_ptr<Cores>(cores)] {
    if (const auto alive = weak.lock()) alive->step();
  });
  return cores;
}

}  // namespace cctl::shim
