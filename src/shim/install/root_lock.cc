#include "shim/install/root_lock.h"

#include <fcntl.h>
#include <signal.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <charconv>
#include <climits>
#include <cstdlib>
#include <optional>

#include "base/file.h"
#include "base/version.h"
#include "model/core/host_paths.h"
#include "shim/os/proc.h"
#include "shim/storage/mount_table.h"

namespace cctl::shim {
namespace {

constexpr std::string_view kBootLine = "boot ";

// What cannot be written, on a disk that has become read-only, keeps no shim from its work. In one
// piece, over what is there: a reader never takes the rest of older facts for a part of these, and
// a full disk has room for them.
void overwriteFacts(const Fd& file, std::string facts) {
  const auto size = static_cast<off_t>(facts.size());
  struct stat before{};
  if (::fstat(file.get(), &before) == 0 && before.st_size > size)
    facts.resize(static_cast<size_t>(before.st_size), '\n');
  if (::pwrite(file.get(), facts.data(), facts.size(), 0) < 0) return;
  [[maybe_unused]] const int cut = ::ftruncate(file.get(), size);
}

// What tellFacts() wrote; half of it while it is being written.
RunningShim factsIn(const Fd& lock) {
  RunningShim shim;
  shim.pid = 1;  // somebody holds it, and has not yet said who
  const auto text = readAll(lock.get(), 4096);
  if (!text) return shim;
  std::array<std::string, 4> words;
  size_t at = 0;
  for (std::string& word : words) {
    const size_t end = text->find_first_of(" \n", at);
    if (end == std::string::npos) return shim;
    word = text->substr(at, end - at);
    at = end + 1;
  }
  std::from_chars(words[0].data(), words[0].data() + words[0].size(), shim.pid);
  std::from_chars(words[1].data(), words[1].data() + words[1].size(), shim.anchor);
  shim.version = words[2];
  shim.digest = words[3];
  shim.deaf = text->substr(at, text->find('\n', at) - at);
  return shim;
}

// For a login that may not open the lock, such as the relay of a shim that runs as root.
RunningShim publicFacts(const std::string& root) {
  const auto file = openFile(paths::shimInfo(root), O_RDONLY);
  if (!file) return {};
  const RunningShim shim = factsIn(*file);
  const std::string command = commandLineOf(shim.pid);
  // With hidepid, /proc does not show the processes of other users.
  const bool runs = command.empty() ? ::kill(shim.pid, 0) != 0 && errno == EPERM
                                    : command.starts_with("clusterctl-shim");
  return runs ? shim : RunningShim{};
}

// `link` is a descriptor in /proc.
std::optional<Fd> openIfRemovedLock(const std::string& real_root, const std::string& link) {
  std::string target(PATH_MAX, '\0');
  target.resize(static_cast<size_t>(
      std::max<ssize_t>(::readlink(link.c_str(), target.data(), target.size()), 0)));
  if (target != paths::shimLock(real_root) + " (deleted)") return std::nullopt;
  auto lock = openFile(link, O_RDWR);
  if (!lock || ::flock(lock->get(), LOCK_SH | LOCK_NB) == 0) return std::nullopt;
  return std::move(*lock);
}

// The lock of a shim that still runs, although somebody has removed the lock's file.
std::optional<Fd> findRemovedLock(const std::string& root) {
  if (exists(paths::shimLock(root)) || !exists(root)) return std::nullopt;
  const std::string real_root = withoutLinks(root);
  const std::string option = fmt::format("--root{0}{1}{0}", '\0', root);
  for (const int pid : allPids()) {
    if (!commandLineOf(pid).contains(option)) continue;
    const std::string directory = fmt::format("/proc/{}/fd", pid);
    for (const std::string& number : listDir(directory).value_or(std::vector<std::string>()))
      if (auto lock = openIfRemovedLock(real_root, paths::join(directory, number))) return lock;
  }
  return std::nullopt;
}

Result<Fd> openLock(const std::string& root, int flags) {
  if (std::optional<Fd> removed = findRemovedLock(root)) return std::move(*removed);
  return openFile(paths::shimLock(root), flags, 0600);
}

}  // namespace

void tellFacts(const std::string& root, const Fd& lock, int anchor, const std::string& digest,
               const std::string& deaf) {
  const std::string facts = fmt::format("{} {} {} {}\n{}\n{}{}\n", ::getpid(), anchor, kVersion,
                                        digest, deaf, kBootLine, bootId());
  overwriteFacts(lock, facts);
  if (const auto copy = openFile(paths::shimInfo(root), O_WRONLY | O_CREAT, 0644))
    overwriteFacts(*copy, facts);
}

Result<Fd> lockRoot(const std::string& root, bool wait) {
  CCTL_TRY(Fd fd, openLock(root, O_RDWR | O_CREAT));
  // Whoever only looks whether a shim runs holds the lock for an instant.
  for (int i = 0; i < 20; ++i) {
    if (::flock(fd.get(), LOCK_EX | LOCK_NB) == 0) return fd;
    if (errno != EWOULDBLOCK) return failErrno(errno, paths::shimLock(root));
    ::usleep(5'000);
  }
  if (!wait) return fail(Code::kLocked, "a shim of {} runs already", root);
  while (::flock(fd.get(), LOCK_EX) != 0)
    if (errno != EINTR) return failErrno(errno, paths::shimLock(root));
  if (factsIn(fd).deaf == kLeaves)
    return fail(Code::kCancelled, "the shim of {} left by order", root);
  return fd;
}

RunningShim runningShimFacts(const std::string& root) {
  const auto fd = openLock(root, O_RDONLY);
  if (!fd) return exists(paths::shimLock(root)) ? publicFacts(root) : RunningShim{};
  if (::flock(fd->get(), LOCK_SH | LOCK_NB) == 0) return {};
  return factsIn(*fd);
}

bool lastShimRanBeforeBoot(const std::string& root) {
  const std::string facts = readFile(paths::shimInfo(root), 4096).value_or("");
  const std::string boot = bootId();
  return !boot.empty() && facts.contains(fmt::format("\n{}", kBootLine)) && !facts.contains(boot);
}

int runningShim(const std::string& root) { return runningShimFacts(root).pid; }

}  // namespace cctl::shim
