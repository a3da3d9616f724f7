// Compresses files of a release into a pack (protocol/pack.h), as patches where it can.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "base/cancel.h"
#include "base/fd.h"
#include "model/core/release_info.h"
#include "protocol/releases.h"

namespace cctl::ops {

constexpr uint64_t kSmallestPatchedFile = 32u << 10;

protocol::ReleaseFile toWireFile(const FileEntry& file);

struct PackInput {
  const FileEntry* file = nullptr;
  const FileEntry* base = nullptr;  // its predecessor in an earlier release; null: none
};

// Pairs each needed file with the file of `base` that has its path, or else its path apart from
// digits ("app-1.2.jar"). Small files get no base: they compress better together.
std::vector<PackInput> pairWithBases(const ReleaseInfo& release,
                                     const std::vector<uint32_t>& needed, const ReleaseInfo* base);

using OpenEntry = std::function<Result<Fd>(const FileEntry&)>;

// kFast is for links above 100 Mbit/s. It takes a fraction of the time, and makes larger packs.
enum class PackEffort { kSmall, kFast };

// The most threads that compress one pack, for this process. By default four, if it has the CPUs.
void limitPackThreads(size_t threads);

// Writes the pack to `fd`. Its bytes do not depend on the number of threads. Each thread needs
// about 75 MB, whatever the size of the files.
[[nodiscard]] Result<void> writePack(int fd, const std::vector<PackInput>& inputs,
                                     const OpenEntry& open_file, const OpenEntry& open_base,
                                     PackEffort effort, const CancelToken* cancel);

}  // namespace cctl::ops
