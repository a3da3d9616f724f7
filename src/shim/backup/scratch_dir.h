// A temporary directory on the disk of an instance's data. If a disk is mounted at the data
// directory, it lies inside that, and the instance's directory has a link to it.
#pragma once

#include "base/fd.h"
#include "base/result.h"
#include "protocol/messages.h"

namespace cctl::shim {

struct Host;

class ScratchDir {
 public:
  // Only chooses its name. `host` must outlive it.
  ScratchDir(Host& host, const protocol::InstanceRef& ref);
  ScratchDir(const ScratchDir&) = delete;
  ScratchDir& operator=(const ScratchDir&) = delete;
  // Removes it in the background.
  ~ScratchDir();

  // For a worker. It creates the directory if necessary. The service could rename that, so use only
  // the descriptor.
  [[nodiscard]] Result<Fd> open() const;
  // For a worker.
  [[nodiscard]] Result<void> remove() const;

 private:
  Host& host_;
  const protocol::InstanceRef ref_;
  const std::string name_, entry_;
};

// A path below an open directory, which the caller's children can use too.
std::string pathBelow(const Fd& dir, std::string_view name);

// Those that an earlier supervisor has left.
void removeStaleScratchDirs(Host& host, const protocol::InstanceRef& ref);

}  // namespace cctl::shim
