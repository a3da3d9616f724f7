// Turns the files of an upload into a release where they lie, without a copy.
#pragma once

#include <string>
#include <string_view>

#include "release/release_store.h"

namespace cctl::release {

// `directory` has the uploaded files of `release`, and gets its symbolic links and its
// `known_files`. The result has the checksums and programs that were found in the files, so the
// caller must compare its digest. kBadInput if `store` has no intact copy of a known file.
[[nodiscard]] Result<ReleaseInfo> completeUpload(const ReleaseStore& store, ReleaseInfo release,
                                                 std::string_view known_files,
                                                 const std::string& directory,
                                                 const CancelToken* cancel);

}  // namespace cctl::release
