#include "shim/runs/runs.h"

#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cctype>
#include <cerrno>
#include <map>

#include "base/digest.h"
#include "base/file.h"
#include "model/core/host_paths.h"
#include "model/core/names.h"
#include "model/core/schedule.h"
#include "shim/decide/guest_rules.h"
#include "shim/launch/keeper.h"
#include "shim/os/programs.h"
#include "shim/prepare/host_plans.h"
#include "shim/releases/generation_files.h"
#include "shim/runs/in_progress.h"
#include "shim/runs/run_input.h"

namespace cctl::shim {
namespace {

constexpr size_t kMaxRunId = 128;
constexpr size_t kResultSpace = 256;  // reserved at the start, in case the disk fills up
constexpr size_t kMaxLastLines = 50;
constexpr off_t kMaxLastBytes = 16 << 10;
constexpr Millis kSweepInterval{1'000};
constexpr Millis kMaxRunTimeout = std::chrono::hours(24 * 3650);
constexpr std::string_view kDiscarded = ".discarded-";

Result<std::string> runDirOf(const std::string& root, const std::string& service,
                             const std::string& id) {
  CCTL_CHECK(parseServiceName(service));
  const auto is_allowed = [](char c) {
    return std::isalnum(static_cast<unsigned char>(c)) != 0 || std::string_view("._-+").contains(c);
  };
  if (id.empty() || id.size() > kMaxRunId || id.front() == '.' ||
      !std::all_of(id.begin(), id.end(), is_allowed))
    return fail(Code::kBadInput,
                "\"{}\" is not a run ID: use up to {} letters, digits and \"._-+\", and no "
                "leading dot",
                id, kMaxRunId);
  return paths::commandDir(root, service, id);
}

std::string readRange(const Fd& file, off_t offset, size_t size) {
  std::string text(size, '\0');
  const ssize_t got = ::pread(file.get(), text.data(), size, offset);
  text.resize(static_cast<size_t>(std::max<ssize_t>(got, 0)));
  return text;
}

std::vector<std::string> lastOutputLines(const Fd& file) {
  struct stat info{};
  if (::fstat(file.get(), &info) != 0) return {};
  const std::string text =
      readRange(file, std::max<off_t>(info.st_size - kMaxLastBytes, 0), kMaxLastBytes);
  std::vector<std::string> lines;
  std::string_view rest = text;
  if (rest.ends_with('\n')) rest.remove_suffix(1);
  // A line that was cut may begin in the middle of a secret.
  if (info.st_size > kMaxLastBytes)
    rest.remove_prefix(std::min(rest.find('\n'), rest.size() - 1) + 1);
  while (!rest.empty() && lines.size() < kMaxLastLines) {
    const size_t newline = rest.rfind('\n');
    lines.emplace(lines.begin(), rest.substr(newline + 1));  // npos + 1 is 0
    rest = rest.substr(0, newline == std::string_view::npos ? 0 : newline);
  }
  return lines;
}

Result<Fd> createResultFile(const std::string& dir) {
  const std::string path = paths::join(dir, "result");
  CCTL_TRY(Fd file, openFile(path, O_WRONLY | O_CREAT | O_EXCL, 0600));
  CCTL_CHECK(writeAll(file.get(), std::string(kResultSpace, ' ')));
  if (::lseek(file.get(), 0, SEEK_SET) != 0 || ::flock(file.get(), LOCK_EX | LOCK_NB) != 0)
    return failErrno(errno, path);
  return file;
}

Result<Fd> openWatchedInput() {
  CCTL_TRY(const Fd file, makeInputFile(""));
  const std::array<timespec, 2> never_read{{{0, 0}, {0, UTIME_OMIT}}};
  if (::fchmod(file.get(), 0444) != 0 || ::futimens(file.get(), never_read.data()) != 0)
    return failErrno(errno, "cannot prepare the command's input");
  return openFile(fmt::format("/proc/self/fd/{}", file.get()), O_RDONLY);
}

protocol::GenerationSpec specOfRun(const protocol::RunRequest& request, const std::string& root,
                                   const std::string& dir) {
  protocol::GenerationSpec spec = request.spec;
  if (!runsTask(request)) spec.argv = request.argv;
  if (request.inside) return spec;
  const std::string from =
      paths::generationDir(root, spec.service, spec.index, static_cast<uint64_t>(spec.generation)) +
      '/';
  const std::string to = dir + '/';
  const auto redirect = [&](std::string& text) {
    for (size_t at = text.find(from); at != std::string::npos; at = text.find(from, at + to.size()))
      text.replace(at, from.size(), to);
  };
  for (std::string& word : spec.argv) redirect(word);
  for (auto& [name, value] : spec.env) redirect(value);
  for (protocol::ConfigFile& file : spec.config) redirect(file.content);
  redirect(spec.workdir);
  spec.generation = std::max(spec.generation, 1);
  return spec;
}

}  // namespace

bool runsTask(const protocol::RunRequest& request) {
  return request.argv.empty() && request.spec.schedule && request.spec.schedule->cron == kAtDeploy;
}

std::optional<protocol::RunResult> RunHandle::outcome() const {
  if (keeperLives(result)) return std::nullopt;
  protocol::RunResult ended =
      protocol::decodeReply<protocol::RunResult>(readRange(result, 0, kResultSpace))
          .value_or(protocol::RunResult());
  if (detached()) ended.last_lines = lastOutputLines(out);
  struct stat info{};
  ended.tried_input =
      watched_input && ::fstat(watched_input.get(), &info) == 0 && info.st_atime != 0;
  return ended;
}

void RunHandle::endInput() {
  if (!err) return;  // a terminal has no end
  input.reset();
  [[maybe_unused]] const auto told = writeAll(lifeline.get(), "E");
}

Runs::Runs(Host& host) : host_(host), remover_(host.loop, 100) {
  if (exists(paths::commandsDir(host.root))) sweepSoon();
}

Result<RunHandle> Runs::open(const std::string& service, const std::string& id) const {
  CCTL_TRY(const std::string dir, runDirOf(host_.root, service, id));
  auto result = openFile(paths::join(dir, "result"), O_RDONLY);
  auto output = openFile(paths::join(dir, "output"), O_RDONLY);
  if (result && output) return RunHandle{std::move(*result), std::move(*output), Fd(), Fd()};
  const Error& error = result ? output.error() : result.error();
  if (error.code != Code::kNotFound) return fail(error);
  return fail(Code::kNotFound, "{} has no run {} on this host", service, id);
}

bool Runs::hasRunInProgress(const std::string& service) const {
  return !runsInProgress(host_.root, service).empty();
}

Result<PreparedRun> Runs::prepare(const protocol::RunRequest& request) {
  const std::string& service = request.spec.service;
  CCTL_TRY(const std::string dir, runDirOf(host_.root, service, request.id));
  if (request.timeout < Millis(0) || request.timeout > kMaxRunTimeout)
    return fail(Code::kBadInput, "the timeout of a run must be between 0 and ten years");
  if (exists(paths::join(dir, "result")) &&
      (isInProgress(dir) || exists(paths::join(dir, "output"))))
    return fail(Code::kRefused, "{} already has a run {} on this host", service, request.id);
  const std::string files = request.inside ? "" : paths::join(dir, "files");
  protocol::GenerationSpec spec = specOfRun(request, host_.root, files);
  CCTL_CHECK(checkSpec(spec));
  // The files belong to the current generation's ID, which version 0.4.0 derived from the process.
  if (const InstanceRecord* instance = host_.state.find({service, spec.index});
      instance != nullptr && spec.container && !request.inside)
    if (const auto current = readGeneration(host_.root, instance->ref, instance->current);
        current && current->data_of == spec.data_of)
      spec.application = current->application;
  discard(service, dir);
  sweepSoon();
  CCTL_CHECK(makeDirs(dir));
  CCTL_TRY(Fd locked_result, createResultFile(dir));
  CCTL_CHECK(recordRunUses(dir, spec));
  if (!exists(paths::dataDir(host_.root, service, spec.index)) ||
      !exists(paths::logDir(host_.root, service, spec.index)))
    CCTL_CHECK(claimDirs(host_.root, spec));
  if (!exists(usedDataDir(host_.root, spec))) {  // a task runs before the first start of its owner
    protocol::GenerationSpec owner = spec;
    owner.service = spec.data_of;
    owner.index = 0;
    CCTL_CHECK(claimDirs(host_.root, owner));
  }
  if (!request.inside) CCTL_CHECK(writeGenerationFiles(files, spec));
  return PreparedRun{dir, files, std::move(spec), std::move(locked_result)};
}

Result<RunHandle> Runs::start(const protocol::RunRequest& request, PreparedRun run) {
  auto handle = launch(request, run);
  if (!handle) discard(run.spec.service, run.dir);
  return handle;
}

Result<RunHandle> Runs::launch(const protocol::RunRequest& request, const PreparedRun& run) {
  const auto& [dir, files, spec, locked_result, main_pid] = run;
  const Invocation invocation{.purpose = request.inside ? Purpose::kRunInside : Purpose::kRun,
                              .argv = spec.argv,
                              .main_pid = main_pid,
                              .run_id = request.id,
                              .files_dir = files,
                              .is_task = runsTask(request)};
  CCTL_TRY(Launch plan, planOnHost(host_, spec, invocation));

  PipeEnds out;
  PipeEnds err;
  InputEnds input;
  Fd watched_input;
  KeeperFiles given;
  KeeperSettings settings{request.timeout, spec.stop_grace, request.detached};
  if (request.detached) {
    const std::string output = paths::join(dir, "output");
    CCTL_TRY(out.write, openFile(output, O_WRONLY | O_CREAT | O_APPEND, 0600));
    CCTL_TRY(out.read, openFile(output, O_RDONLY));
  } else if (request.terminal) {
    CCTL_TRY(input, openTerminal(request.terminal->size, plan.user));
    out = {Fd(::fcntl(input.shim.get(), F_DUPFD_CLOEXEC, 0)), std::move(input.command)};
    if (!out.read) return failErrno(errno, "cannot open a terminal");
    plan.env["TERM"] = request.terminal->type;
    settings.terminal = true;
  } else {
    CCTL_TRY(out, makePipe());
    CCTL_TRY(err, makePipe());
    if (request.input) {
      CCTL_TRY(input, openInputPipe(plan.user));
    } else if (request.watches_input) {
      CCTL_TRY(watched_input, openWatchedInput());
    }
    given.input_read = watched_input ? watched_input.get() : input.command.get();
    given.input_write = input.shim.get();
  }
  given.out = out.write.get();
  given.err = err.write ? err.write.get() : out.write.get();
  CCTL_TRY(PipeEnds lifeline, makePipe());
  CCTL_TRY(Fd result, openFile(paths::join(dir, "result"), O_RDONLY));
  if (request.detached)  // after a power loss, it must count as lost and not as never started
    for (const std::string& path : {dir, paths::serviceCommandsDir(host_.root, spec.service),
                                    paths::commandsDir(host_.root), host_.root})
      CCTL_CHECK(syncDir(path));

  given.result = locked_result.get();
  given.lifeline = lifeline.read.get();
  CCTL_TRY(Spawned keeper, startKeeper(host_.launcher(), std::move(plan), settings, given));
  keepers_.remove_if([](const Child& child) { return child.pid() == 0; });
  keepers_.emplace_back(host_.loop, keeper.pid, std::move(keeper.pidfd));
  return RunHandle{std::move(result),         std::move(out.read),   std::move(err.read),
                   std::move(lifeline.write), std::move(input.shim), std::move(watched_input)};
}

// Polls while runs are in progress, because their keepers may be children of an earlier supervisor.
void Runs::sweepSoon() {
  if (sweep_.pending()) return;
  sweep_ = host_.loop.after(kSweepInterval, [this] {
    const auto services = listDir(paths::commandsDir(host_.root));
    if (!services) return;
    bool in_progress = false;
    for (const std::string& service : *services) in_progress = sweepService(service) || in_progress;
    if (in_progress) sweepSoon();
  });
}

// Removes all that ended runs no longer need. Returns whether a run is in progress.
bool Runs::sweepService(const std::string& service) {
  const std::string parent = paths::serviceCommandsDir(host_.root, service);
  const auto names = listDir(parent);
  if (!names) return false;
  bool in_progress = false;
  std::multimap<std::pair<time_t, long>, std::string> results;  // oldest first
  for (const std::string& name : *names) {
    const std::string dir = paths::join(parent, name);
    struct stat info{};
    if (name.starts_with(kDiscarded)) {
      removeInBackground(dir);
    } else if (isInProgress(dir)) {
      in_progress = true;
    } else if (!exists(paths::join(dir, "output")) ||
               ::stat(paths::join(dir, "result").c_str(), &info) != 0) {
      discard(service, dir);
    } else {
      discard(service, paths::join(dir, "files"));
      results.emplace(std::pair(info.st_mtim.tv_sec, info.st_mtim.tv_nsec), dir);
    }
  }
  for (; results.size() > kKeptResults; results.erase(results.begin()))
    discard(service, results.begin()->second);
  return in_progress;
}

// Frees the name at once, and deletes the tree outside the loop.
void Runs::discard(const std::string& service, const std::string& path) {
  const std::string aside = paths::join(paths::serviceCommandsDir(host_.root, service),
                                        std::string(kDiscarded) + randomHex(6));
  if (::rename(path.c_str(), aside.c_str()) == 0) removeInBackground(aside);
}

void Runs::removeInBackground(const std::string& path) {
  remover_.begin([path] { return removeTree(path).has_value(); });
}

}  // namespace cctl::shim
