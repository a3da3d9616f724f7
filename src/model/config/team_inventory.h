// Puts the services of teams into the platform's inventory, which has no file for them. Pure.
//
// Every command sees a deployed service of a team as a *stand-in*: its deployed spec takes the
// place of a manifest. Nothing is ever deployed from a stand-in, and none goes into the masters'
// bundle. A command of the team itself also gets the manifests that its client has sent.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "base/result.h"
#include "model/config/inventory.h"

namespace cctl {

// `inventory` as it was written, with those of `deployed` that cluster.yaml gives to a team.
//
// Where templates have the same name, the inventory keeps only one. That is safe, because an
// instance is rendered from the spec with its digest (ops/rendering/deployed.h).
Inventory withStandIns(const Inventory& inventory, const StandIns& deployed);

// The repository of a team, as its client sends it.
struct TeamFiles {
  std::string cluster{};
  std::string team{};
  std::vector<Node> manifests{};  // of services and applications
  std::map<std::string, std::string> templates{};
  std::map<ServiceName, SecretValues> secrets{};  // by process, of those that are rolled out

  std::vector<ServiceName> names() const;  // of the manifests
};

// Of a team's own inventory, without the values of secrets. The manifests lack all that names a
// file, a program or a registry on the team's machine. kRefused for a secret that differs by host.
[[nodiscard]] Result<TeamFiles> teamFilesOf(const Inventory& inventory);

// `inventory` with the team's manifests in the place of its stand-ins. kRefused if one of them
// breaks a rule of team_rules.h, and kBadInput if one is invalid.
[[nodiscard]] Result<Inventory> withTeamFiles(Inventory inventory, const Team& team,
                                              const TeamFiles& files);

}  // namespace cctl
