// The secrets of an instance's earlier generations. Its log outlives them, and must still be
// masked. So must the log of an instance that has left the host.
#pragma once

#include <string>
#include <vector>

#include "base/result.h"
#include "protocol/instances.h"
#include "shim/logs/log_file.h"

namespace cctl::shim {

std::vector<std::string> readPastSecrets(const std::string& root, const protocol::InstanceRef& ref);
// Of these and the earlier ones, it keeps the last 200 that the log may contain.
[[nodiscard]] Result<void> addPastSecrets(const std::string& root, const protocol::InstanceRef& ref,
                                          const std::vector<std::string>& secrets, LogFile& log);
[[nodiscard]] Result<void> removePastSecrets(const std::string& root,
                                             const protocol::InstanceRef& ref);

// Call it after the instance was removed, with all of its secrets. Its log can then be masked until
// something is added to it, or until those secrets are removed.
void keepSecretsOfFormerLog(const std::string& root, const protocol::InstanceRef& ref,
                            const std::vector<std::string>& secrets, LogFile& log);
bool canMaskFormerLog(const std::string& root, const protocol::InstanceRef& ref);

}  // namespace cctl::shim
