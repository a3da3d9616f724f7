#include "shim/backup/sandbox.h"

#include <arpa/inet.h>
#include <net/if.h>
#include <netinet/in.h>
#include <poll.h>
#include <sched.h>
#include <sys/ioctl.h>
#include <sys/mount.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <unistd.h>
#include <csignal>
#include "base/file.h"
#include "base/split.h"
#include "model/core/account_paths.h"
#include "model/core/tmp_dir_path.h"
#include "protocol/rendered_address.h"
#include "shim/container/network.h"
#include "shim/container/read_only_mounts.h"
#include "shim/data/entries.h"
#include "shim/launch/launcher.h"
#include "shim/os/addresses.h"
#include "shim/os/child.h"
#include "shim/os/netlink.h"
#include "shim/releases/generation_files.h"
#include "shim/storage/mount_table.h"

namespace cctl::shim {
namespace {

// The Unix sockets of the caller's network. A read-only mount does not keep a client from them.
std::vector<std::string> boundSocketPaths() {
  std::vector<std::string> found;
  const std::string table = readFile("/proc/self/net/unix").value_or("");
  for (const std::string_view line : splitAt(table, "\n"))
    if (const size_t at = line.find(" /"); at != std::string_view::npos)
      found.emplace_back(line.substr(at + 1));
  return found;
}

Result<void> coverIfSocket(const std::string& path) {
  struct stat info{};
  if (::stat(path.c_str(), &info) == 0 && S_ISSOCK(info.st_mode) &&
      ::mount("/dev/null", path.c_str(), nullptr, MS_BIND, nullptr) != 0 && errno != ENOENT)
    return failErrno(errno, path);
  return {};
}

// A container's runtime needs the control groups.
Result<void> makeAllReadOnly() {
  CCTL_TRY(const std::string mountinfo, readFile("/proc/self/mountinfo"));
  for (const MountPoint& point : mountPointsBelow("", mountinfo)) {
    if (point.path.starts_with("/sys/fs/cgroup") || isBelow(point.path + "/", "/proc")) continue;
    // These errors are about a mount that is covered, or that only its own user may enter.
    if (::mount(nullptr, point.path.c_str(), nullptr,
                MS_REMOUNT | MS_BIND | MS_RDONLY | point.flags, nullptr) != 0 &&
        errno != ENOENT && errno != EINVAL && errno != EACCES)
      return failErrno(errno, point.path);
  }
  return {};
}

Result<void> bindWritable(const std::string& from, const std::string& to) {
  if (::mount(from.c_str(), to.c_str(), nullptr, MS_BIND, nullptr) != 0 ||
      ::mount(nullptr, to.c_str(), nullptr, MS_REMOUNT | MS_BIND, nullptr) != 0)
    return failErrno(errno, to);
  return {};
}

// With the owner and mode of `model`, if that is a directory.
Result<void> makeDirLike(const std::string& model, const std::string& path) {
  struct stat info{};
  if (::stat(model.c_str(), &info) != 0 || !S_ISDIR(info.st_mode)) return {};
  CCTL_CHECK(makeDirs(path));
  if (::chown(path.c_str(), info.st_uid, info.st_gid) != 0 ||
      ::chmod(path.c_str(), info.st_mode & 07777) != 0)
    return failErrno(errno, path);
  return {};
}

// In the following, a relative path lies in the scratch directory.

Result<void> replaceWithEmpty(const std::string& dir, const std::string& name,
                              const std::vector<std::string>& subdirs = {}) {
  if (!isDirectory(dir)) return {};
  CCTL_CHECK(makeDirLike(dir, name));
  for (const std::string& one : subdirs)
    CCTL_CHECK(makeDirLike(paths::join(dir, one), paths::join(name, one)));
  return bindWritable(name, dir);
}

// An overlay keeps the writes, and also cuts the sockets off that containers have bound there.
Result<void> overlayMount(const HostMount& mount, const std::string& name) {
  if (!isDirectory(mount.host)) return coverIfSocket(mount.host);
  CCTL_CHECK(makeDirs(name + "/work"));
  CCTL_CHECK(makeDirLike(mount.host, name + "/upper"));
  const std::string layers =
      fmt::format("lowerdir={0}/lower,upperdir={0}/upper,workdir={0}/work", name);
  if (::symlink(mount.host.c_str(), (name + "/lower").c_str()) != 0 ||
      ::mount("overlay", mount.host.c_str(), "overlay", 0, layers.c_str()) != 0)
    return failErrno(errno, "cannot mount an overlay on " + mount.host);
  return {};
}

Result<void> replaceInstanceDirs(const std::string& root, const protocol::GenerationSpec& spec) {
  const auto generation = static_cast<uint64_t>(spec.generation);
  CCTL_CHECK(writeGenerationFiles("./generation", spec));
  CCTL_CHECK(
      bindWritable("generation/conf", paths::confDir(root, spec.service, spec.index, generation)));
  CCTL_CHECK(bindWritable("generation/run",
                          paths::generationRunDir(root, spec.service, spec.index, generation)));
  if (const std::string tmp = paths::tmpDir(root, spec.service, spec.index, generation);
      isDirectory(tmp))
    CCTL_CHECK(bindWritable(paths::join("generation", paths::kTmpDirName), tmp));
  CCTL_CHECK(replaceWithEmpty(paths::logDir(root, spec.service, spec.index), "log"));
  CCTL_CHECK(replaceWithEmpty(paths::containersDir(root), paths::containersDir(".")));
  CCTL_CHECK(replaceWithEmpty(paths::accountsDir(root), "accounts"));
  return replaceWithEmpty(paths::dataDir(root, spec.service, spec.index), "data", spec.shared);
}

// The scratch directory takes the place of the shim's sockets.
Result<void> isolateFiles(const std::string& root, const protocol::GenerationSpec& spec) {
  if (::unshare(CLONE_NEWNS | CLONE_NEWIPC) != 0 ||
      ::mount(nullptr, "/", nullptr, MS_REC | MS_PRIVATE, nullptr) != 0 ||
      ::mount("proc", "/proc", "proc", MS_NOSUID | MS_NODEV | MS_NOEXEC, nullptr) != 0)
    return failErrno(errno, "cannot create a mount namespace");
  CCTL_CHECK(makeAllReadOnly());
  CCTL_CHECK(bindWritable(".", paths::runDir(root)));
  if (::chdir(paths::runDir(root).c_str()) != 0) return failErrno(errno, paths::runDir(root));
  std::vector<std::string> needed{withoutLinks(root)};
  for (const HostMount& mount :
       spec.container ? spec.container->mounts : std::vector<HostMount>()) {
    CCTL_CHECK(overlayMount(mount, fmt::format("./mount{}", needed.size())));
    needed.push_back(withoutLinks(mount.host));
  }
  CCTL_CHECK(replaceInstanceDirs(root, spec));
  for (const std::string dir : {"/run", "/tmp", "/var/tmp", "/dev/shm"})
    if (std::ranges::none_of(needed, [&](const std::string& one) { return isBelow(one, dir); }))
      CCTL_CHECK(replaceWithEmpty(dir, "." + dir,
                                  dir == "/run" ? entriesAt(dir) : std::vector<std::string>()));
  for (const std::string& path : boundSocketPaths()) CCTL_CHECK(coverIfSocket(path));
  return {};
}

// A program that needs the address reports a failure.
void addToLoopback(const std::string& address) {
  struct {  // in6_ifreq of netdevice(7)
    in6_addr address;
    uint32_t prefix_length;
    unsigned interface;
  } request{{}, 128, ::if_nametoindex("lo")};
  if (::inet_pton(AF_INET6, address.c_str(), &request.address) == 1)
    ::ioctl(Fd(::socket(AF_INET6, SOCK_DGRAM | SOCK_CLOEXEC, 0)).get(), SIOCSIFADDR, &request);
  else if (::inet_addr(address.c_str()) != INADDR_NONE)
    std::ignore = addAddress("lo", address, 32);
}

Result<void> isolateNetwork(const protocol::GenerationSpec& spec) {
  std::vector<std::string> addresses = localAddresses();
  addresses.push_back(protocol::renderedAddress(spec));
  if (::unshare(CLONE_NEWNET) != 0) return failErrno(errno, "cannot create a network namespace");
  CCTL_CHECK(bringUp("lo"));
  for (const std::string& address : addresses) addToLoopback(address);
  return setIpv4Option("ip_unprivileged_port_start", "0");
}

Error cannotIsolate(const Error& why) {
  return {Code::kRefused, "this host cannot isolate a scratch instance: " + why.message};
}

}  // namespace

Result<void> runInSandbox(const std::string& root, const protocol::GenerationSpec& spec,
                          const Fd& scratch,
                          const std::function<Result<void>(const std::string&)>& work) {
  CCTL_TRY(PipeEnds report, makePipe());  // an error's code as one byte, and its message
  if (::fchdir(scratch.get()) != 0 || ::unshare(CLONE_NEWPID) != 0)
    return fail(cannotIsolate(failErrno(errno, "cannot create a PID namespace").error()));
  const auto body = [&] {
    ::prctl(PR_SET_PDEATHSIG, SIGKILL);
    if (pollfd parent{report.write.get(), 0, 0}; ::poll(&parent, 1, 0) != 0) return false;
    Result<void> result = isolateFiles(root, spec).and_then([&] { return isolateNetwork(spec); });
    result = result ? work(paths::runDir(root)) : fail(cannotIsolate(result.error()));
    if (!result)
      std::ignore = writeAll(report.write.get(),
                             static_cast<char>(result.error().code) + result.error().message);
    return result.has_value();
  };
  const int pid = forkWorker(body, report.write.get());
  if (pid < 0) return failErrno(errno, "cannot start a scratch instance");
  report.write.reset();
  ::fcntl(report.read.get(), F_SETFL, 0);
  CCTL_TRY(const std::string error, readAll(report.read.get()));
  std::optional<protocol::ExitReport> exit;
  while (!(exit = peekExit(pid))) ::poll(nullptr, 0, 20);  // the kernel first ends all others
  reapChild(pid);
  if (!error.empty()) return fail(Error{static_cast<Code>(error.front()), error.substr(1)});
  if (exit->exit_status != 0) return fail(Code::kFailed, "the scratch instance was killed");
  return {};
}

}  // namespace cctl::shim
