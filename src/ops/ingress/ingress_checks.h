// What a deploy verifies about the ingress before it changes anything.
#pragma once

#include "ops/core/operation.h"
#include "ops/ingress/ingress_record.h"

namespace cctl::ops {

// kBadInput if the proxy could not use a secret of `route.tls`, `basic_auth` or `external_account`.
[[nodiscard]] Result<void> checkIngressValues(const Inventory& inventory, const Manifest& manifest,
                                              const SecretValues& secrets,
                                              const IngressRecord& record, WallTime now);

// kBadInput if a certificate of `route.tls` comes without its chain, and replaces one that has it.
[[nodiscard]] Result<void> checkChainsStay(Operation& operation, const Manifest& manifest,
                                           const SecretValues& secrets);

// kBadInput if the manifest is that of the ingress, and one of the `targets` has too old an
// HAProxy.
[[nodiscard]] Result<void> checkProxiesFit(Operation& operation, const Manifest& manifest,
                                           const std::vector<HostConnection*>& targets);

// The version in the output of `haproxy -v` if it is too old, or else "".
std::string outdatedProxyVersion(std::string_view output);
// The same for a host, which needs no shim.
std::string findOutdatedProxy(HostConnection& host, const CancelToken* cancel);

}  // namespace cctl::ops
