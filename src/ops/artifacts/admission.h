// Admits a release that a client uploads to a master: the checks, and the copies on hosts.
#pragma once

#include "ops/artifacts/push.h"
#include "release/upload_format.h"

namespace cctl::ops {

// Pure. Why the service's code could control a host, such as "runs as root", or "".
// `shim_users` are the names and ids of the users that run a shim or may give it orders.
std::string privilegeOf(const Manifest& manifest, const std::set<std::string>& shim_users);

// Checks all that the header shows: privileges, sign-off, the version's digest, and that the hosts
// can run it. It writes nothing. The result has the name of the application, and suits a dry run.
[[nodiscard]] Result<ReleaseSource> checkUpload(Operation& operation, release::UploadHeader header,
                                                bool allow_privileged);

// Reads the files into a scratch directory of the store, and returns that. `known_files` is that of
// the header.
[[nodiscard]] Result<std::shared_ptr<const std::string>> receiveUpload(
    const ReleaseSource& checked, std::string_view known_files, release::UploadReader& reader);

// Verifies the files and copies them to two hosts. Only then do the registry and the store get the
// release. `scratch` is null if the store has the files already.
[[nodiscard]] Result<void> admitUpload(Operation& operation, const ReleaseSource& checked,
                                       const std::string* scratch, std::string_view known_files);

}  // namespace cctl::ops
