#include "shim/launch/launcher.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <array>

#include "base/file.h"
#include "shim/os/programs.h"
#include "shim/releases/release_check.h"

namespace cctl::shim {
namespace {

bool fileStartsWith(const Fd& file, std::string_view mark) {
  std::string start(mark.size(), '\0');
  return ::pread(file.get(), start.data(), start.size(), 0) > 0 && start == mark;
}

// An executable text without "#!", which a shell would run but the kernel does not.
bool isBareScript(const std::string& path) {
  const auto file = openFile(path, O_RDONLY | O_NONBLOCK);
  return file && ::access(path.c_str(), X_OK) == 0 && !fileStartsWith(*file, "#!") &&
         !fileStartsWith(*file, "\177ELF");
}

// Opening /dev/stderr opens the pipe again, which only its owner may do (proc(5)).
void givePipesTo(const User& user, const Streams& streams) {
  for (const int fd : {streams.out, streams.err}) {
    struct stat info{};
    if (::fstat(fd, &info) != 0 || !S_ISFIFO(info.st_mode)) continue;
    [[maybe_unused]] const int given =
        ::fchown(fd, user.uid, user.gid);  // most programs do without
  }
}

SpawnRequest requestFor(const Launch& launch, const Streams& streams) {
  SpawnRequest request;
  request.path = launch.path;
  request.argv = launch.argv;
  if (launch.purpose == Purpose::kTool && isBareScript(launch.path)) {
    request.argv.front() = std::exchange(request.path, "/bin/sh");
    request.argv.insert(request.argv.begin(), "sh");
  }
  for (const auto& [name, value] : launch.env) request.env.push_back(name + "=" + value);
  request.cwd = launch.cwd;
  request.user = launch.user;
  request.limits = launch.limits;
  request.scheduling = launch.scheduling;
  request.umask = launch.umask;
  request.capabilities = launch.capabilities;
  request.sandbox = launch.sandbox ? &*launch.sandbox : nullptr;
  request.no_new_privs = launch.no_new_privs;
  request.most_processes = launch.most_processes;
  request.tag = launch.tag;
  request.ends_with_shim = rulesOf(launch.purpose).lifetime == Lifetime::kKilled;
  request.hurry = rulesOf(launch.purpose).place == Place::kInstance;
  request.in_fd = streams.in;
  request.out_fd = streams.out;
  request.err_fd = streams.err;
  request.socket_fds = streams.passed;
  return request;
}

}  // namespace

Result<Fd> Launcher::openProgram(const Launch& launch) const {
  if (launch.path == kOwnExecutable) return openFile(launch.path, O_RDONLY);
  if (!launch.release_file || !rulesOf(launch.purpose).verified) return Fd();
  CCTL_TRY(Fd program, openChecked(launch.path, *launch.release_file, cache_));
  // An interpreter opens its script by name, because exec closes the descriptor.
  return fileStartsWith(program, "#!") ? Fd() : std::move(program);
}

Result<Launched> Launcher::start(const Launch& launch, const Streams& streams, int32_t* pid_slot,
                                 KeptSandbox* kept) const {
  CCTL_TRY(const Fd program, openProgram(launch));
  SpawnRequest request = requestFor(launch, streams);
  request.exe_fd = program.get();
  request.kept_sandbox = kept;
  for (const std::string& name : launch.pid_variables) request.addOwnPid(name);
  if (launch.user) givePipesTo(*launch.user, streams);
  Cgroups::Group group;
  if (launch.cgroup_limits.any()) group = cgroups_->make(launch.cgroup, launch.cgroup_limits);
  CCTL_TRY(const Fd order, makeOrderFile(launch));
  if (order) request.socket_fds = {order.get()};
  if (launch.is_holder) group.join.clear();
  for (const Fd& file : group.join) request.cgroup_fds.push_back(file.get());

  CCTL_TRY(Spawned process, spawn(request, pid_slot));
  for (size_t i = 0; i < process.lowered.size(); ++i)
    if (process.lowered[i])
      group.not_applied.push_back(fmt::format("{}: {} at most, the hard limit of the shim",
                                              limitName(static_cast<Limit>(i)),
                                              *process.lowered[i]));
  return Launched{std::move(process), std::move(group.not_applied)};
}

Result<Fd> makeOrderFile(const Launch& launch) {
  return launch.container_order.empty() ? Fd() : makeInputFile(launch.container_order);
}

Result<PipeEnds> makePipe() {
  std::array<int, 2> ends{};
  if (::pipe2(ends.data(), O_CLOEXEC) != 0) return failErrno(errno, "cannot create a pipe");
  ::fcntl(ends[0], F_SETFL, O_NONBLOCK);
  return PipeEnds{Fd(ends[0]), Fd(ends[1])};
}

}  // namespace cctl::shim
