// The keys of the digests in state/superseded.h. The registry's hosts keep them among their stored
// secrets, so that a copy of the registry does not let anybody test a guess.
#pragma once

#include <string>

#include "ops/core/operation.h"

namespace cctl::ops {

inline constexpr char kDigestKeyOwner[] = "clusterctl-digests";  // in place of a service's name

struct DigestKey {
  std::string id;
  std::string secret;
};

// The key with this ID. If the ID is empty or that key is lost, it returns a key with another ID.
[[nodiscard]] Result<DigestKey> findDigestKey(Operation& operation, const std::string& id);

// Stores the key on the registry's hosts. Returns whether any has accepted it.
bool storeDigestKey(Operation& operation, const DigestKey& key);

}  // namespace cctl::ops
