// Observes what an edit of a manifest means for the service's files.
#pragma once

#include "ops/change/wanted.h"
#include "ops/core/operation.h"
#include "ops/data/file_survey.h"
#include "ops/plan/intent.h"

namespace cctl::ops {

// A variable such as PGDATA that now names an empty directory of a filled volume.
struct EmptyDataPath {
  InstanceId id{};
  std::string variable{};
  std::string path{};
};

// Files that stay in the data directory, although the manifest no longer keeps them.
struct DroppedStorage {
  InstanceId id{};
  std::string edit{};   // such as "the volume uploads"
  std::string files{};  // such as "uploads/1.png on host1"
  std::string directory{};
  bool is_hidden = true;  // false: the program still sees them
};

struct StorageEdits {
  std::vector<EmptyDataPath> empty_paths{};
  std::map<std::string, std::string> hidden{};  // a file of the release, by the new `shared` path
  std::vector<DroppedStorage> dropped{};
  std::string missed_files{};  // of other processes, in the storage that a new one inherits
};

// Empty for a deployed service whose manifest is unchanged.
StorageEdits observeStorageEdits(Operation& operation, FileSurvey& survey,
                                 const WantedService& wanted, const Planned& planned);

}  // namespace cctl::ops
