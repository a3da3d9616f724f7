// What a team's client sends with a command, and the inventory that a master makes of it.
#pragma once

#include <memory>
#include <string>

#include "model/config/team_inventory.h"
#include "ops/core/operation.h"

namespace cctl::ops {

inline constexpr size_t kLargestTeamFiles = 4U << 20U;  // as JSON

// Both fail with kBadInput if the files are too large.
[[nodiscard]] Result<std::string> encodeTeamFiles(const TeamFiles& files);
[[nodiscard]] Result<TeamFiles> decodeTeamFiles(const std::string& text);

// In a master: gives the operation current stand-ins, and the manifests in `sent`, which may be
// null. Returns that inventory, or null if it has not changed. kRefused if the operation's team may
// not have one of the manifests.
[[nodiscard]] Result<std::shared_ptr<const Inventory>> useTeamInventory(Operation& operation,
                                                                        const TeamFiles* sent);

// The values in `sent`, and for a service with `backup` those that the masters keep for it.
[[nodiscard]] Result<SentSecrets> secretsOfTeam(Operation& operation, const TeamFiles& sent);

// For an operator: gives the masters the secrets of `backups`, which no team may know.
[[nodiscard]] Result<void> storeBackupSecrets(Operation& operation);

}  // namespace cctl::ops
