// Admits a release that a client uploads to a master: the checks, and the copies on hosts.
#pragma once

#include "ops/artifacts/push.h"
#include "ops/state/api_tokens.h"
#include "release/upload_format.h"

namespace cctl::ops {

// Checks all that the header shows: privileges, sign-off, the version's digest, and that the hosts
// can run it. It writes nothing. The result has the name of the application, and suits a dry run.
[[nodiscard]] Result<ReleaseSource> checkUpload(Operation& operation, release::UploadHeader header,
                                                const TokenLimits& token);

// Reads the files into a scratch directory of the store, and returns that. `known_files` is that of
// the header.
[[nodiscard]] Result<std::shared_ptr<const std::string>> receiveUpload(
    const ReleaseSource& checked, std::string_view known_files, release::UploadReader& reader);

// Verifies the files and copies them to two hosts. Only then do the registry and the store get the
// release. `scratch` is null if the store has the files already.
[[nodiscard]] Result<void> admitUpload(Operation& operation, const ReleaseSource& checked,
                                       const std::string* scratch, std::string_view known_files);

}  // namespace cctl::ops
