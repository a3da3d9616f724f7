// Packs (protocol/pack.h) on this host: ROOT/shim/state/transfers/SERVICE@ID. A pack outlives its
// connection and the shim, so that an interrupted upload can be resumed.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/clock.h"
#include "base/fd.h"
#include "protocol/releases.h"
#include "protocol/staging.h"

namespace cctl::shim {

// Opens the pack at its end, and removes any other pack of the service. Two uploads of one pack may
// overlap: each has its own offset, and both write the same bytes.
[[nodiscard]] Result<Fd> openPack(const std::string& root, const protocol::PackPutRequest& request);

// The path of the service's pack; empty if there is none.
std::string findPack(const std::string& root, const std::string& service);

void removePack(const std::string& root, const std::string& service);

// Removes packs that nobody has written to for a day.
void removeStalePacks(const std::string& root, WallTime now);

// The lines of the file list in the service's pack, if their segments have this digest. The rest of
// the pack may be missing or wrong.
std::optional<std::vector<protocol::ReleaseFile>> readPackedList(const std::string& root,
                                                                 const std::string& service,
                                                                 const std::string& digest);

// Decodes a pack and passes the bytes to `sink`. `path_of` returns the path of an installed file
// with a given SHA-256, or "". Blocks, and needs about 35 MB.
[[nodiscard]] Result<void> decodePack(const std::string& path,
                                      const std::function<std::string(const std::string&)>& path_of,
                                      const std::function<Result<void>(std::string_view)>& sink);

}  // namespace cctl::shim
