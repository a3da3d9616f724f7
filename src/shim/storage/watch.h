// Keeps the storage records current between starts: a place that was empty is noted as soon as it
// has a file. It uses no CPU while nothing changes.
#pragma once

#include <map>
#include <memory>

#include "base/fd.h"
#include "protocol/disks.h"
#include "shim/os/workers.h"
#include "shim/storage/record.h"

namespace cctl::shim {

class StorageWatch {
 public:
  // `loop` must outlive it.
  StorageWatch(EventLoop& loop, std::string root) : loop_(loop), root_(std::move(root)) {}

  // Call it when an instance's record may have changed, and for each instance of a new supervisor.
  void follow(const protocol::InstanceRef& ref);
  // For a running process. An older shim may have started it, and noted less.
  void adopt(const protocol::GenerationSpec& spec);
  void forget(const protocol::InstanceRef& ref) { instances_.erase(ref); }

  std::string missingDisk(const protocol::InstanceRef& ref) const;
  // A periodic caller tests in a worker, so that a frozen file system does not block an idle shim.
  enum class RootTest { kNow, kInWorker };
  // The file system of ROOT, and then the others that instances use. The figures of one that may
  // hang come from a worker, and so are those of the previous call. The same holds for the
  // test write to another disk than that of ROOT.
  std::vector<protocol::DiskUse> disks(RootTest test = RootTest::kNow);

 private:
  struct Instance {
    StorageRecord record;
    std::shared_ptr<const protocol::GenerationSpec> adopted;
    bool is_due = false;
    Millis pause{0};  // grows while entries appear that are no files
    Timer timer;
    std::optional<Worker> worker;
  };
  struct RemoteDisk {
    std::optional<protocol::DiskUse> use;
    std::optional<Worker> worker;
  };

  struct WriteTest {
    std::string failure;
    std::optional<Worker> worker;
  };

  void schedule(const protocol::InstanceRef& ref);
  void refresh(const protocol::InstanceRef& ref);
  void onEntries();
  std::optional<protocol::DiskUse> measureRemote(const std::string& point);
  std::string findDataOn(const std::string& point) const;
  std::string testWrite(const std::string& point, const std::string& dir);

  EventLoop& loop_;
  const std::string root_;
  Fd inotify_;
  Watch watch_;
  std::map<protocol::InstanceRef, Instance> instances_;
  std::map<std::string, RemoteDisk> remote_;      // by mount point
  std::map<std::string, WriteTest> write_tests_;  // the same
};

}  // namespace cctl::shim
