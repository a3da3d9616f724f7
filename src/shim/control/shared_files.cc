#include "shim/control/shared_files.h"

#include <sys/stat.h>

#include <algorithm>
#include <array>
#include <deque>
#include <filesystem>
#include <set>

#include "base/file.h"
#include "base/split.h"
#include "protocol/generation_edits.h"
#include "protocol/shared_files.h"
#include "shim/data/entries.h"
#include "shim/host.h"
#include "shim/os/netlink.h"
#include "shim/prepare/host_share.h"
#include "shim/releases/generation_files.h"
#include "shim/storage/account_dirs.h"
#include "shim/storage/mount_table.h"
#include "shim/supervise/crash_files.h"
#include "shim/supervise/supervisor.h"

namespace cctl::shim {
namespace {

constexpr std::array kHostsTemporaryDirs{"/tmp", "/var/tmp", "/dev/shm"};
constexpr size_t kMostSharedFiles = 3;
constexpr size_t kMostVisitedEntries = 20'000;  // the search blocks the shim

// Only the JVM's own tools read hsperfdata, and only PostgreSQL's processes its segments.
bool mayBeShared(const std::string& path, const std::string& root) {
  return std::ranges::any_of(kHostsTemporaryDirs,
                             [&](const char* dir) { return isBelow(path, dir); }) &&
         !path.starts_with("/tmp/hsperfdata_") && !path.starts_with("/dev/shm/PostgreSQL.") &&
         path != sharedMemoryDirOf(root) && path != root && !isBelow(path, root);
}

void addMappedFiles(int pid, const std::string& root, std::set<std::string>& found) {
  const std::string maps = readFile(fmt::format("/proc/{}/maps", pid)).value_or("");
  for (const std::string_view line : splitAt(maps, "\n"))
    if (const size_t at = line.find('/'); at != std::string_view::npos &&
                                          !line.ends_with(" (deleted)") &&
                                          mayBeShared(std::string(line.substr(at)), root))
      found.emplace(line.substr(at));
}

// Level by level, so that another user's large tree does not use up the search.
void addOwnedFiles(uid_t uid, const std::string& root, std::set<std::string>& found) {
  std::deque<std::string> dirs(kHostsTemporaryDirs.begin(), kHostsTemporaryDirs.end());
  for (size_t left = kMostVisitedEntries; !dirs.empty() && left > 0; dirs.pop_front())
    for (const std::string& name : entriesAt(dirs.front(), left)) {
      --left;
      const std::string path = dirs.front() + "/" + name;
      struct stat info{};
      if (!mayBeShared(path, root) || ::lstat(path.c_str(), &info) != 0) continue;
      if (info.st_uid == uid)
        found.insert(path);
      else if (S_ISDIR(info.st_mode))
        dirs.push_back(path);
    }
}

// The sockets of other programs that the instance is connected to, or that its command line,
// environment or config names.
void addUsedSockets(const std::vector<int>& pids, protocol::GenerationSpec spec,
                    const std::string& root, std::set<std::string>& found) {
  const Result<Fd> table = openSocketTable();
  if (!table) return;
  std::set<std::string> open_files;
  std::error_code closed;
  for (const int pid : pids)
    for (const std::string& fd : entriesAt(fmt::format("/proc/{}/fd", pid)))
      open_files.insert(
          std::filesystem::read_symlink(fmt::format("/proc/{}/fd/{}", pid, fd), closed).string());
  const auto texts = protocol::renderedTexts(spec);
  for (const NamedSocket& socket : namedUnixSockets(*table))
    if (mayBeShared(socket.path, root) &&
        (open_files.contains(fmt::format("socket:[{}]", socket.peer)) ||
         std::ranges::any_of(texts, [&](const auto* text) { return text->contains(socket.path); })))
      found.insert(socket.path);
}

KeptRequest onSharedFiles(const Parts& parts, const protocol::SharedFilesRequest& request,
                          const Responder& responder) {
  const std::string& root = parts.host.root;
  std::set<std::string> found;
  std::vector<int> pids;
  for (const RunningInstance& one : parts.supervisor.running())
    if (one.ref == request.instance) pids.append_range(one.processes());
  for (const int pid : pids) addMappedFiles(pid, root, found);
  if (const InstanceRecord* instance = parts.host.state.find(request.instance)) {
    if (const auto uid = uidOfInstance(root, request.instance); uid && *uid != 0)
      addOwnedFiles(*uid, root, found);
    if (auto spec = readGeneration(root, instance->ref, instance->current))
      addUsedSockets(pids, std::move(*spec), root, found);
  }
  std::erase_if(found, [&](const std::string& path) {
    return std::ranges::any_of(request.mounted, [&](const std::string& source) {
      return path == source || isBelow(path, source);
    });
  });
  protocol::SharedFilesReply reply{{found.begin(), found.end()},
                                   findMissingSources(request.mounted)};
  reply.paths.resize(std::min(reply.paths.size(), kMostSharedFiles));
  responder.reply(protocol::encodeReply(reply));
  return nullptr;
}

}  // namespace

void addSharedFilesRequest(Router& router, const Parts& parts) { router.add(parts, onSharedFiles); }

}  // namespace cctl::shim
