#include "shim/backup/restore_preparations.h"

#include <unistd.h>
#include "base/file.h"
#include "model/core/host_paths.h"
#include "shim/backup/secret_marks.h"
#include "shim/host.h"
#include "shim/storage/disk_room.h"
#include "shim/storage/mount_table.h"

namespace cctl::shim {
namespace {

using protocol::PrepareRestoreReply;
using protocol::PrepareRestoreRequest;

constexpr Millis kFetchedFilesWait{900'000};

std::vector<std::string> dirsToRestore(const std::string& data,
                                       const PrepareRestoreRequest& request) {
  std::vector<std::string> dirs;
  for (const std::string& volume : request.snapshot.volumes)
    dirs.push_back(paths::join(data, volume));
  if (dirs.empty()) dirs.push_back(paths::join(data, request.volume));
  return dirs;
}

// The room that a loaded dump takes is only an estimate, which must not prevent a restore.
Result<PrepareRestoreReply> examineRestore(const Restic& restic, const std::string& data,
                                           const PrepareRestoreRequest& request) {
  const BackupSnapshot& snapshot = request.snapshot;
  const std::vector<std::string> dirs = dirsToRestore(data, request);
  PrepareRestoreReply reply;
  CCTL_TRY(const uint64_t size, restoredSizeOf(restic, snapshot));
  CCTL_CHECK(checkRoomFor(
      snapshot.is_dump && snapshot.space > 0 ? std::min(size, snapshot.space) : size, dirs));
  if (const Result<void> fits = checkRoomFor(snapshot.space, dirs); !fits)
    reply.notes.push_back("if the data becomes as large as it was, " + fits.error().message);
  if (snapshot.secret_marks.empty()) return reply;
  CCTL_TRY(const std::string key, restic.markKey());
  for (const std::string& name :
       changedSecrets(snapshot.secret_marks, markSecrets(key, request.secrets)))
    reply.notes.push_back(fmt::format(
        "the secret {} has changed since the snapshot, whose data may need the earlier value",
        name));
  return reply;
}

// A volume with its own disk has no place that the running container cannot change.
Result<void> fetchAhead(Restic restic, const std::string& data,
                        const PrepareRestoreRequest& request, const ScratchDir& scratch) {
  for (const std::string& dir : dirsToRestore(data, request))
    if (exists(dir) && mountIdOf(dir) != mountIdOf(data)) return {};
  CCTL_TRY(const Fd dir, scratch.open());
  restic.keepRoomIn(data);
  CCTL_CHECK(restic.restoreFiles(request.snapshot.id, "", pathBelow(dir, "files")));
  if (::syncfs(dir.get()) != 0) return failErrno(errno, data);
  return {};
}

}  // namespace

Result<uint64_t> restoredSizeOf(const Restic& restic, const BackupSnapshot& snapshot) {
  if (!snapshot.is_dump && snapshot.space > 0 && restic.restoresHoles()) return snapshot.space;
  CCTL_TRY(const uint64_t size, restic.sizeOf(snapshot.id));
  return snapshot.is_dump ? size : std::max(size, snapshot.space);
}

std::unique_ptr<Worker> RestorePreparations::begin(const PrepareRestoreRequest& request,
                                                   const ByteCounter& counter,
                                                   const Worker::Done& done) {
  const protocol::InstanceRef& ref = request.instance;
  const bool discards = request.snapshot.id.empty();
  const auto earlier = fetched_.extract(ref);
  const auto scratch = std::make_shared<ScratchDir>(host_, ref);
  const auto work = [&]() -> Result<std::string> {
    if (earlier) std::ignore = earlier.mapped().dir->remove();  // it would count against the room
    const std::string data = paths::dataDir(host_.root, ref.service, ref.index);
    const Restic restic(host_.root, request.repository, Deadline::never(), counter);
    PrepareRestoreReply reply;
    if (request.fetches) {
      CCTL_CHECK(fetchAhead(restic, data, request, *scratch));
    } else if (!discards) {
      CCTL_TRY(reply, examineRestore(restic, data, request));
    }
    return protocol::encodeReply(reply);
  };
  const auto keep = [this, ref, scratch, done, fetches = request.fetches,
                     id = request.snapshot.id](const Result<std::string>& reply) {
    if (reply && fetches)
      fetched_[ref] = {id, scratch,
                       host_.loop.after(kFetchedFilesWait, [this, ref] { fetched_.erase(ref); })};
    done(reply);
  };
  return std::make_unique<Worker>(host_.loop, work, keep, Worker::Options());
}

std::shared_ptr<ScratchDir> RestorePreparations::take(const protocol::InstanceRef& ref,
                                                      const std::string& snapshot) {
  const auto found = fetched_.extract(ref);
  return found && found.mapped().snapshot == snapshot ? found.mapped().dir : nullptr;
}

bool moveFetchedFiles(const ScratchDir& fetched, const std::string& volume,
                      const std::string& target) {
  const std::string tree = volume.empty() ? "/data" : "/data/" + volume;
  const Result<Fd> dir = fetched.open();
  return dir && makeDirs(target + "/data", 0700) &&
         ::rename(pathBelow(*dir, "files" + tree).c_str(), (target + tree).c_str()) == 0;
}

}  // namespace cctl::shim
