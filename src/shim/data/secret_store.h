// The secret values of services, in paths::serviceSecretsDir(): one private file per spec, and the
// link `newest`. No error quotes a value.
#pragma once

#include <string>

#include "protocol/releases.h"
#include "protocol/stored_secrets.h"

namespace cctl::shim {

// The values are durable when it returns.
[[nodiscard]] Result<void> putSecrets(const std::string& root,
                                      const protocol::SecretsPutRequest& request);
[[nodiscard]] Result<protocol::StoredSecrets> getSecrets(
    const std::string& root, const protocol::SecretsGetRequest& request);
[[nodiscard]] Result<void> removeSecrets(const std::string& root, const std::string& service);

// Call it after the specs were pruned. Removes the values of each spec that this host lacks and
// that the request does not keep. The newest values stay as long as any spec does.
[[nodiscard]] Result<void> pruneSecrets(const std::string& root,
                                        const protocol::PruneRequest& request);

}  // namespace cctl::shim
