// Compares a storage record with the host and the spec. Pure.
#pragma once

#include "protocol/data_copy.h"
#include "shim/storage/record.h"

namespace cctl::shim {

// The data directory, the volumes and the mounts of a spec.
StoragePlaces placesOf(const std::string& data_dir, const protocol::StorageUse& use);
// Those of the spec that last started.
StoragePlaces placesInUse(const StorageRecord& record);

// `found` is the survey of a spec's places. Those that it no longer has are not `in_use`.
// An instance that is not `stateful` can lack only a disk of its `mounts`.
protocol::StorageVerdict compareStorage(const StoragePlaces& noted, const StoragePlaces& found,
                                        bool stateful);

// What to note once the instance uses `found`. A place that is absent keeps its note.
StoragePlaces placesAfterUse(const StoragePlaces& noted, const StoragePlaces& found, bool stateful);

// `has_files` is asked about paths below the places of `found`.
std::optional<protocol::ShiftedPlace> findShifted(
    const StoragePlaces& noted, const StoragePlaces& found,
    const std::vector<std::string>& named_paths,
    const std::function<bool(const std::string&)>& has_files);

}  // namespace cctl::shim
