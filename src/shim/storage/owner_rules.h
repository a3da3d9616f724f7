// Decides whose files pass to the user of a container. Pure.
#pragma once

#include "shim/storage/record.h"

namespace cctl::shim {

struct OwnerQuestion {
  const StorageRecord& record;
  const std::vector<StorageRecord>& others;  // of all other instances on the host
  std::string user;                          // of the spec; empty: the image's
  OwnerIds ids;                              // of that user
  uint32_t own_auto_id = 0;                  // that version 0.4.0 gave this service
};

// Who is to own the files. Root needs to own none, so under root they return to the user that the
// image has for them, whom its entry point may become.
OwnerIds heirOf(const OwnerQuestion& question, const StoragePlace& place, OwnerIds in_image);

// Whose files in `place` pass to `heir`. `top` owns its directory.
std::vector<OwnerIds> ownersToReplace(const OwnerQuestion& question, const StoragePlace& place,
                                      OwnerIds top, OwnerIds heir);

// Whether an import has filled `place` since the owners were last set.
bool hasOwnersOfArchive(const StorageRecord& record, const StoragePlace& place);

}  // namespace cctl::shim
