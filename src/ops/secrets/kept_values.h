// The variables and secrets that one host keeps for a service, and what follows from them. Pure.
#pragma once

#include "model/render/render.h"
#include "protocol/stored_secrets.h"

namespace cctl::ops {

// The secrets and variables of a rollout, which are not part of its spec.
struct RolloutValues {
  std::string revision{};  // see RolloutTarget::values
  SecretValues secrets{};
  std::vector<VariableSet> variables{};
  bool uses_variables = false;  // on any host
  bool operator==(const RolloutValues&) const = default;

  bool empty() const { return secrets.empty() && !uses_variables; }
  // A host gets only the variables that it would render with, and the secrets of keepsKey().
  RolloutValues partFor(const HostName& host, const std::set<HostName>& masters) const;
};

// Only the hosts of `masters` keep the values of other hosts.
bool keepsKey(const HostName& host, const std::set<HostName>& masters, const std::string& key);

struct KeptValues {
  std::string spec{};  // the digest of the spec for which the host has stored them
  RolloutValues working{};
  std::vector<RolloutValues> staged{};
  bool operator==(const KeptValues&) const = default;

  // Null if the host lacks that revision.
  const RolloutValues* find(const std::string& revision) const;
};

// Encodes the values for a host. What was stored before 0.4.0 has only the working secrets.
std::map<std::string, std::string> encodeKept(const KeptValues& kept);
[[nodiscard]] Result<KeptValues> decodeKept(protocol::StoredSecrets stored);

enum class Sameness { kSame, kUnknown, kDifferent };
// Compares `wanted` with a revision. `kept` has those of the `keepers` that have answered.
Sameness compareRevision(const RolloutValues& wanted, const std::string& revision,
                         const std::set<HostName>& keepers, const std::set<HostName>& masters,
                         const std::map<HostName, KeptValues>& kept);

}  // namespace cctl::ops
