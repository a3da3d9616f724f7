// The audit: who had access to the cluster, what was run, and what was refused.
//
// It consists of three histories, which are stored and verified like those of services. Each keeps
// its own newest entries, so that a flood of refusals cannot displace the record of a token.
#pragma once

#include <array>
#include <string>

#include "ops/state/history.h"

namespace cctl::ops {

enum class AuditChain {
  kAccess,    // tokens, login links, and the masters' cluster.yaml
  kCommands,  // `run`, `exec` and `render --show-secrets`
  kRefusals,  // of tokens
};
inline constexpr std::array kAuditChains = {AuditChain::kAccess, AuditChain::kCommands,
                                            AuditChain::kRefusals};

// The name under which a chain is stored and shown, such as "@access". No service can have it.
ServiceName auditName(AuditChain chain);

// Adds nothing if one of the newest entries has the same `record.id`.
[[nodiscard]] Result<void> appendAudit(registry::Registers& registers, AuditChain chain,
                                       ChangeRecord record, ChangeEnd end);

// Pure. A recorded command line as a token may see it. The arguments of `run` and `exec` can
// contain a password that the cluster does not know as a secret.
std::string withoutTypedArguments(const std::string& command);

}  // namespace cctl::ops
