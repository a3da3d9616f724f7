#include "shim/control/shared_files.h"

#include <sys/stat.h>

#include <algorithm>
#include <array>
#include <deque>
#include <set>

#include "base/file.h"
#include "base/split.h"
#include "protocol/shared_files.h"
#include "shim/data/entries.h"
#include "shim/host.h"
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

KeptRequest onSharedFiles(const Parts& parts, const protocol::SharedFilesRequest& request,
                          const Responder& responder) {
  const std::string& root = parts.host.root;
  std::set<std::string> found;
  for (const RunningInstance& one : parts.supervisor.running())
    if (one.ref == request.instance)
      for (const int pid : one.processes()) addMappedFiles(pid, root, found);
  if (parts.host.state.find(request.instance) != nullptr)
    if (const auto uid = uidOfInstance(root, request.instance); uid && *uid != 0)
      addOwnedFiles(*uid, root, found);
  protocol::SharedFilesReply reply{{found.begin(), found.end()}};
  reply.paths.resize(std::min(reply.paths.size(), kMostSharedFiles));
  responder.reply(protocol::encodeReply(reply));
  return nullptr;
}

}  // namespace

void addSharedFilesRequest(Router& router, const Parts& parts) { router.add(parts, onSharedFiles); }

}  // namespace cctl::shim
