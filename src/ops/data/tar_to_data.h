// Converts a tar archive to the shim's format of a data directory, in constant memory.
#pragma once

#include <functional>
#include <set>

#include "release/archive_reader.h"

namespace cctl::ops {

using DataSink = std::function<Result<void>(std::string_view)>;

// What an archive for a container must look like, so that its files end up in the volumes.
struct VolumeLayout {
  std::set<std::string> volumes;
  std::string only{};  // the one volume that the archive holds; empty: a directory for each
};

// The output is complete only if the whole archive is intact, and has the `layout`. kBadInput
// otherwise.
[[nodiscard]] Result<void> convertTarToData(release::ArchiveReader& tar, const DataSink& sink,
                                            const std::optional<VolumeLayout>& layout = {});

}  // namespace cctl::ops
