// The certificates, signers and tokens that the cluster needs, and the problems of their expiry.
#pragma once

#include "ops/state/api_tokens.h"
#include "serve/core/problems.h"

namespace cctl::serve {

// Reads local files. It skips those that cannot be read, because their users report that.
std::vector<Expiry> readExpiries(const Inventory& inventory);

// Of the tokens that have been used. Pure.
std::vector<Expiry> expiriesOfTokens(const std::vector<ops::ApiToken>& tokens);
// Whether a use of the token at that time is worth a write to the registry. Pure.
bool isUseWorthRecording(const ops::ApiToken& token, WallTime at);

// One for each that is due, so that each pages. It is critical once that has expired. Pure.
ClusterProblems expiryProblems(const std::vector<Expiry>& expiries, WallTime now);

// The same for the certificates in the secrets of a service's instances: one for each secret. Pure.
ClusterProblems secretExpiryProblems(const ClusterSummary& summary, const ServiceName& name);

// kBadInput if the certificate of `serve.tls` has expired.
[[nodiscard]] Result<void> checkServeCertificate(const Inventory& inventory, WallTime now);

}  // namespace cctl::serve
