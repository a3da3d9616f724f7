// The certificates and signers that the inventory names, and the problem that they expire.
#pragma once

#include "serve/core/problems.h"

namespace cctl::serve {

// Reads local files. It skips those that cannot be read, because their users report that.
std::vector<Expiry> readExpiries(const Inventory& inventory);

// At most one, which names all that are due. It is critical once one has expired. Pure.
ClusterProblems expiryProblems(const std::vector<Expiry>& expiries, WallTime now);

// kBadInput if the certificate of `serve.tls` has expired.
[[nodiscard]] Result<void> checkServeCertificate(const Inventory& inventory, WallTime now);

}  // namespace cctl::serve
