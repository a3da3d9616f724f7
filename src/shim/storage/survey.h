// Looks at the places of an instance on this host. It blocks on their file systems.
#pragma once

#include "shim/storage/record.h"

namespace cctl::shim {

// Directories alone do not count: mkfs and the shim itself create some. If `inotify` is an inotify
// descriptor, it reports the next entry in a tree without files.
bool hasAnyFile(const std::string& path, int inotify = -1);

// Returns `wanted` as it is now, with the file systems that are or were below it, and with the
// volumes that it no longer has.
StoragePlaces surveyPlaces(const std::string& root, const StoragePlaces& noted,
                           StoragePlaces wanted, int inotify = -1);

}  // namespace cctl::shim
