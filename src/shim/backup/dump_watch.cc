#include "shim/backup/dump_watch.h"

#include <sys/inotify.h>
#include <unistd.h>

#include "shim/backup/dump_scope.h"
#include "shim/container/layer_scan.h"

namespace cctl::shim {

DumpWatch::DumpWatch(const std::string& dir) {
  constexpr size_t kMostWatched = 1'000;  // the kernel limits the watches of a user
  constexpr uint32_t kEvents = IN_OPEN | IN_MOVE_SELF | IN_ONESHOT | IN_DONT_FOLLOW;
  for (const FoundDatabase& one : findDatabases(dir))
    if (databases_.size() < kMostWatched) databases_.insert(one.path);
  if (databases_.empty()) return;
  inotify_ = Fd(::inotify_init1(IN_NONBLOCK | IN_CLOEXEC));
  std::map<std::string, uint64_t> files = filesOfLayer(dir);
  std::erase_if(files, [](const auto& file) { return !isFileOfData(file.first, file.second); });
  const size_t stride = files.size() / kMostWatched + 1;
  for (size_t seen = 0; const auto& [path, size] : files) {
    if (seen++ % stride != 0 && !databases_.contains(path)) continue;
    if (const int watch = ::inotify_add_watch(inotify_.get(), (dir + path).c_str(), kEvents);
        watch >= 0)
      watched_.emplace(watch, path);
  }
}

// The deletion of a file is an event too. No event has a name, since no directory is watched.
std::string DumpWatch::findUnopenedFile() {
  bool has_opened_database = false;
  for (inotify_event event{}; inotify_ && ::read(inotify_.get(), &event, sizeof event) > 0;) {
    if ((event.mask & IN_Q_OVERFLOW) != 0) return "";
    if (const auto file = watched_.extract(event.wd); file && databases_.contains(file.mapped()))
      has_opened_database = true;
  }
  return has_opened_database && !watched_.empty() ? watched_.begin()->second : "";
}

}  // namespace cctl::shim
