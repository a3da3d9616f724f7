// Whether the storage of an instance is there, and what to note when it is used or replaced.
#pragma once

#include "protocol/data_copy.h"
#include "protocol/generation_spec.h"
#include "shim/os/workers.h"
#include "shim/storage/record.h"

namespace cctl::shim {

// For any look at a file system that may hang.
constexpr Millis kStorageTimeout{15'000};

// False if nothing depends on its storage, so that it needs no record.
bool needsStorageRecord(const protocol::GenerationSpec& spec);

// Blocks. Without `use`, it looks at the data directory and the volumes of the last start.
protocol::StorageVerdict examineStorage(const std::string& root, const protocol::InstanceRef& ref,
                                        const std::optional<protocol::StorageUse>& use = {});

// Blocks. Hidden entries at the top do not count, because `rm -r *` leaves them.
struct VolumeFilling {
  std::vector<std::string> filled{}, empty{};  // without an image, "" is the data directory
};
VolumeFilling examineVolumes(const std::string& root, const protocol::GenerationSpec& spec);

// Asks whether a process of a spec may start, and never blocks on another disk than its own.
class StorageCheck {
 public:
  // Completes "its data is absent: ". Empty if it may start.
  using Done = std::function<void(const std::string& absent)>;
  enum class For { kInstance /* the record then follows the spec */, kCommand, kHook };

  // `done` is called at once or from the loop, and may destroy this object.
  void begin(EventLoop& loop, const std::string& root, const protocol::GenerationSpec& spec,
             For purpose, const Done& done);
  // The same answer, if it can be had at once; otherwise empty.
  static std::string predict(const std::string& root, const protocol::GenerationSpec& spec);

 private:
  std::optional<Worker> worker_;
};

// Notes what has changed in the places of `use`, or else of the record. Blocks.
[[nodiscard]] Result<void> refreshStorageRecord(const std::string& root,
                                                const protocol::InstanceRef& ref,
                                                const protocol::GenerationSpec* adopted,
                                                int inotify);

// Expects no more of the places at or below `path` than what is there now.
[[nodiscard]] Result<void> acceptStorage(const std::string& root, const protocol::InstanceRef& ref,
                                         const std::string& path);

// Renames the data directory of a stateful instance that has moved to another host, so that nobody
// takes it for the current data. One that is or has a mount point stays.
[[nodiscard]] Result<void> setMovedDataAside(const std::string& root,
                                             const protocol::InstanceRef& ref, WallTime now);
// Undoes that, unless the data directory has entries again.
void restoreMovedData(const std::string& root, const protocol::InstanceRef& ref);

}  // namespace cctl::shim
