#include "cli/remote/team_client.h"

#include "model/render/secret_uses.h"
#include "ops/secrets/secret_reader.h"
#include "ops/teams/team_request.h"

namespace cctl::cli {
namespace {

Result<const Inventory*> inventoryOfTeam(Context& context) {
  CCTL_TRY(const Inventory* inventory, context.inventory());
  if (!inventory->team.empty()) return inventory;
  return fail(Code::kUsage,
              "this is a team's token, but {} is not a team's inventory; its cluster.yaml needs "
              "`cluster` and `team`",
              context.globals().inventory);
}

}  // namespace

Result<bool> hasTeamToken(Context& context) {
  const Result<TokenSession> session = tokenSession(context);
  if (session) return !session->team.empty();
  const Inventory* inventory = context.inventory().value_or(nullptr);
  if (inventory != nullptr && !inventory->team.empty()) return fail(session.error());
  return false;
}

Result<void> addTeamFiles(Context& context, Remote& remote, const ServiceName& name) {
  CCTL_TRY(const Inventory* inventory, inventoryOfTeam(context));
  CCTL_TRY(TeamFiles files, teamFilesOf(*inventory));
  const ops::SecretAccess access;
  for (const auto& [process, manifest] : inventory->services) {
    if (!name.empty() && name != process && name != inventory->applicationOf(process)) continue;
    SecretValues& values = files.secrets[process];
    for (const auto& [secret, source] : neededSecrets(*inventory, manifest)) {
      CCTL_TRY(values[secret],
               ops::readSecret(access, secret, source, inventory->directory, &context.cancel()));
    }
  }
  CCTL_TRY(remote.call.settings, ops::encodeTeamFiles(files));
  return {};
}

Result<std::string> teamFilesForUpload(Context& context) {
  const Inventory* inventory = context.inventory().value_or(nullptr);
  if (inventory == nullptr || inventory->team.empty()) return "";
  CCTL_TRY(const TeamFiles files, teamFilesOf(*inventory));
  CCTL_TRY(const std::string line, ops::encodeTeamFiles(files));
  return line + "\n";
}

}  // namespace cctl::cli
