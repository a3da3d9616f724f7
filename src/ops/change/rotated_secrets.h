// Keeps a deploy from bringing back the value of a secret that somebody else has replaced.
#pragma once

#include "ops/change/wanted.h"

namespace cctl::ops {

// Returns `local` with the cluster's value for each such secret, and says so. kRefused if no host
// has that value any more.
[[nodiscard]] Result<SecretValues> keepRotatedSecrets(Operation& operation,
                                                      const WantedService& wanted,
                                                      const Desired& desired,
                                                      const RunSetting& setting,
                                                      SecretValues local);

// Whether a person's first deploy from the repository would replace a secret, as a file with the
// values for development does.
bool hasSecretsOfNewcomer(Operation& operation, const WantedService& wanted, SecretValues local);

}  // namespace cctl::ops
