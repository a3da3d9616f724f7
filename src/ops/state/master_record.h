// The register `masters`: the installed masters, and the inventory bundle that they should use.
#pragma once

#include <map>
#include <string>

#include "model/core/names.h"
#include "registry/register.h"

namespace cctl::ops {

using MasterKeys = std::map<HostName, std::string>;  // "ssh-ed25519 BASE64" by the master's host

struct MasterRecord {
  MasterKeys keys{};     // empty: no master is installed
  std::string bundle{};  // digest
  // Their second keys, for an sshd that accepts no Ed25519. Masters before 0.10.0 have none.
  MasterKeys ecdsa_keys{};
  bool operator==(const MasterRecord&) const = default;
};

bool isMasterKey(std::string_view text);
bool isEcdsaMasterKey(std::string_view text);  // "ecdsa-sha2-nistp256 BASE64"

[[nodiscard]] Result<MasterRecord> readMasterRecord(registry::Registers& registers);
// Writes `next` if the register has the keys of `expected`, and fails with kConflict otherwise. A
// record without keys clears the register.
[[nodiscard]] Result<void> replaceMasterRecord(registry::Registers& registers,
                                               const MasterRecord& expected,
                                               const MasterRecord& next);

// kConflict unless the register also has the bundle of `expected`.
[[nodiscard]] Result<void> replaceBundle(registry::Registers& registers,
                                         const MasterRecord& expected, const std::string& bundle);

}  // namespace cctl::ops
