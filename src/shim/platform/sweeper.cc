#include "shim/platform/sweeper.h"

#include <unistd.h>

#include <tuple>

#include "base/file.h"
#include "model/core/host_paths.h"
#include "shim/container/layer_copies.h"
#include "shim/container/layer_scan.h"
#include "shim/container/layout.h"
#include "shim/container/processes.h"
#include "shim/platform/unused_trees.h"

namespace cctl::shim {
namespace {

constexpr Millis kContainerSweepInterval{2'000};

}  // namespace

ContainerSweeper::ContainerSweeper(Host& host)
    : host_(host), remover_(host.loop, 0), nat_(host.loop) {
  host.on_container = [this] { sweepSoon(); };
  if (exists(paths::containersDir(host.root))) sweepSoon();
}

// Does a pending sweep now, because no other shim may follow to do it.
ContainerSweeper::~ContainerSweeper() {
  host_.on_container = {};
  if (!timer_.pending()) return;
  releaseEnded();
  host_.cgroups.removeEverywhere("");
}

void ContainerSweeper::sweepSoon() {
  nat_.begin();
  if (timer_.pending()) return;
  timer_ = host_.loop.after(kContainerSweepInterval, [this] {
    removeUnusedImageTrees(host_);
    sweepSoon();
    layers_.poll();
    const std::vector<std::string> ended = releaseEnded();
    if (ended.empty()) return;
    remover_.begin([ended, root = host_.root, shim = ::getpid()] {
      if (!becomeWorkerOf(shim)) return false;
      for (const std::string& dir : ended)
        if (setDatabasesAside(root, dir)) std::ignore = removeTree(dir);  // or the next time
      return true;
    });
  });
}

// Returns the directories that are no longer needed. A generation keeps its group while it has a
// process.
std::vector<std::string> ContainerSweeper::releaseEnded() const {
  std::vector<std::string> ended;
  for (const std::string& dir : containerDirs(host_.root)) {
    if (containerLives(dir)) continue;
    const std::string group = readFile(paths::join(dir, layout::kCgroupNote)).value_or("");
    if (group.empty() || group.front() == '\0' || host_.survivors.pidOf(group) != 0 ||
        host_.cgroups.removeEverywhere(group))
      ended.push_back(dir);
  }
  return ended;
}

}  // namespace cctl::shim
