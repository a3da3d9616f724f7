// A release that is offered to a master, and where its files are.
#pragma once

#include <functional>
#include <optional>
#include <string>

#include "cli/commands/release_add.h"
#include "ops/artifacts/source_commit.h"
#include "release/upload_format.h"

namespace cctl::cli {

struct UploadSource {
  release::UploadHeader header;
  // Returns a directory that has at least these files, for as long as this object lives.
  std::function<Result<std::string>(const std::vector<FileEntry>&)> provide;
  std::optional<ops::GitCommit> commit{};
};

[[nodiscard]] Result<UploadSource> uploadFromStore(const release::ReleaseStore& store,
                                                   const ServiceName& name, const Version& version);

// For a version that `store` lacks, and does not get. A directory is sent from where it is, and of
// an image, only the files that are sent are unpacked.
[[nodiscard]] Result<UploadSource> uploadFromSource(Context& context,
                                                    const release::ReleaseStore& store,
                                                    const ServiceName& name, const Version& version,
                                                    const SourceOptions& from);

}  // namespace cctl::cli
