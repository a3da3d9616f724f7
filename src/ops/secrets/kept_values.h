// The variables and secrets that one host keeps for a service, and what follows from them. Pure.
#pragma once

#include "model/render/render.h"
#include "protocol/stored_secrets.h"

namespace cctl::ops {

// What a rollout takes from outside its spec.
struct RolloutValues {
  std::string revision{};  // see RolloutTarget::values
  SecretValues secrets{};
  std::vector<VariableSet> variables{};
  bool uses_variables = false;  // on any host
  bool operator==(const RolloutValues&) const = default;

  bool empty() const { return secrets.empty() && !uses_variables; }
  // A host gets only the variables that it would render with.
  RolloutValues partFor(const HostName& host) const;
};

struct KeptValues {
  std::string spec{};  // the digest under which the host has them
  RolloutValues working{};
  std::vector<RolloutValues> staged{};
  bool operator==(const KeptValues&) const = default;

  // Null if the host lacks that revision.
  const RolloutValues* find(const std::string& revision) const;
};

// Older builds see only the working secrets. When one of them stores others, the rest is gone.
std::map<std::string, std::string> encodeKept(const KeptValues& kept);
[[nodiscard]] Result<KeptValues> decodeKept(protocol::StoredSecrets stored);

enum class Sameness { kSame, kUnknown, kDifferent };
// Compares `wanted` with a revision. `kept` has those of the `keepers` that have answered.
Sameness compareRevision(const RolloutValues& wanted, const std::string& revision,
                         const std::set<HostName>& keepers,
                         const std::map<HostName, KeptValues>& kept);

}  // namespace cctl::ops
