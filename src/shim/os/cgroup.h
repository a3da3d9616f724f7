// Limits on memory and processor time for all processes of a service together: one control group
// for each generation (cgroups(7)), version 2 or 1. As plain files, so that tests give it a tree of
// their own.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/fd.h"
#include "base/result.h"

namespace cctl::shim {

struct CgroupLimits {
  std::optional<uint64_t> memory;  // bytes
  std::optional<int> cpu;          // thousandths of a processor
  bool any() const { return memory || cpu; }
};

struct CgroupKind {
  std::string name;     // "v2", "v1"; empty: there is none that this shim may use
  std::string problem;  // why not
};

class Cgroups {
 public:
  // `mount`: /sys/fs/cgroup; `self`: the text of /proc/self/cgroup; `owner` names the groups: no
  // two shims of a host may have the same.
  Cgroups(std::string mount, std::string self, std::string owner);

  // Leaves no group behind that nobody is in.
  ~Cgroups();

  // Looks once, and changes nothing.
  const CgroupKind& kind();

  // The group of that name ("service/index/generation") with these limits, and the files by which a
  // process joins it. What cannot be applied is in `not_applied`, in words; it is no error.
  struct Group {
    std::vector<Fd> join;
    std::vector<std::string> not_applied;
  };
  Group make(const std::string& name, const CgroupLimits& limits);
  // Those that are in it now.
  std::vector<int> members(const std::string& name);
  // How many processes of it the kernel has killed since it was made, for want of memory.
  uint64_t killedForMemory(const std::string& name);
  // Bytes of its processes' own memory, without the cache of files. 0 if the kernel does not say.
  struct MemoryUse {
    uint64_t resident = 0;
    uint64_t swapped = 0;
  };
  MemoryUse memoryUse(const std::string& name);
  // Removes it; one with processes stays.
  void remove(const std::string& name);

  // The same group as a container runtime names it. The runtime creates it in every hierarchy.
  std::string runtimePath(const std::string& name);
  // False if it still has processes. The empty name is the parent of all groups.
  bool removeEverywhere(const std::string& name);

 private:
  struct Controller {
    std::string name;
    std::string above;  // the directory of the group above all of ours; empty: cannot be used
    std::string problem;
  };

  void detect();
  Controller detectController(const std::string& name);
  std::string parentOf(const Controller& controller) const {
    return controller.above + "/" + parent_;
  }
  [[nodiscard]] Result<void> makeParent(const Controller& controller);
  std::string ownGroup(const std::string& controller) const;
  void limit(const Controller& controller, const std::string& name, const std::string& file,
             const std::string& value, const std::string& what, Group& group);
  void join(const Controller& controller, const std::string& name, Group& group);

  const std::string mount_;
  const std::string self_;
  const std::string parent_;
  bool detected_ = false;
  bool unified_ = false;
  Controller memory_;
  Controller cpu_;
  CgroupKind kind_;
};

}  // namespace cctl::shim
