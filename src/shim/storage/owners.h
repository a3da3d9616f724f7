// Passes the files of an instance to its user.
//
// The former owners are in the record before the first file changes, and until the last change is
// on the disk. So the next start completes or reverts an interrupted change, whatever its user.
#pragma once

#include "protocol/generation_spec.h"
#include "shim/os/users.h"
#include "shim/storage/record.h"

namespace cctl::shim {

// The ID of a container with `user: auto`; 0 for any other spec.
uint32_t autoIdOf(const protocol::GenerationSpec& spec);

// For a service without an image, before its data and log directories themselves pass to `user`.
[[nodiscard]] Result<void> noteFormerOwners(const std::string& root,
                                            const protocol::InstanceRef& ref, const User& user);

// The next start gives the files that an import brings into `dir` to its user.
[[nodiscard]] Result<void> noteImport(const std::string& root, const protocol::InstanceRef& ref,
                                      const std::string& dir);

// A quick test. A restart has the user of the start before it.
bool mayNeedNewOwners(const StorageRecord& record, const protocol::GenerationSpec& spec,
                      bool is_restart);

// Each blocks for as long as the files take, and so belongs in a worker. Without a `user`, the
// service runs as the shim.
[[nodiscard]] Result<void> passDataToUser(const std::string& root,
                                          const protocol::GenerationSpec& spec,
                                          const std::optional<User>& user);
// `image_user` is the USER of the image, whose tree must be built.
[[nodiscard]] Result<void> passVolumesToUser(const std::string& root,
                                             const protocol::GenerationSpec& spec,
                                             const std::string& image_user);

}  // namespace cctl::shim
