#include "model/parse/check_secrets.h"

#include <algorithm>

#include "model/render/member_uses.h"
#include "model/render/repository.h"
#include "model/render/secret_uses.h"
#include "model/render/variables.h"

namespace cctl {
namespace {

void requireOneValue(const SecretSource& source, const std::string& name, std::string_view user,
                     Problems& problems) {
  if (source.differsByHost())
    problems.add(source.where,
                 fmt::format("secret {} differs by host, but {} needs one value", name, user),
                 "give that a secret whose source has no tag of the host");
}

void checkTagsIn(const Vars& vars, Problems& problems) {
  for (const auto& [name, value] : vars)
    hasScalar(value, [&, &variable = name](const Node& scalar) {
      if (namesSecret(scalar.text()))
        problems.add(
            scalar.where(),
            fmt::format("vars.{}: a tag inside a variable is never rendered", variable),
            fmt::format("write the secret's tag in the template; for a value of each host, "
                        "use {} in the secret's source",
                        kHostTag));
      return false;
    });
}

}  // namespace

void checkSecretsOfHosts(const Inventory& inventory, Problems& problems) {
  for (const auto& [service, manifest] : inventory.services) {
    const std::vector<std::string> of_routes = ingressSecretsOf(manifest);
    std::set<std::string> of_backups;
    if (manifest.backup && inventory.backups)
      of_backups = membersNamedIn(repositoryTexts(*inventory.backups), "secret");
    if (of_routes.empty() && of_backups.empty()) continue;
    for (const auto& [name, source] : definedSecrets(inventory, manifest)) {
      if (std::ranges::contains(of_routes, name))
        requireOneValue(source, name, "the ingress", problems);
      if (of_backups.contains(name)) requireOneValue(source, name, "`backups`", problems);
    }
  }
  for (const auto& [name, source] : neededAlertSecrets(inventory))
    requireOneValue(source, name, "`alerts`", problems);
  if (inventory.etcd && inventory.etcd->password)
    requireOneValue(*inventory.etcd->password, "registry.password", "the registry", problems);
}

void checkSecretTagsInVariables(const Inventory& inventory, Problems& problems) {
  checkTagsIn(inventory.vars, problems);
  for (const auto& [group, vars] : inventory.group_vars) checkTagsIn(vars, problems);
  for (const auto& [name, host] : inventory.hosts) checkTagsIn(host.vars, problems);
  for (const auto& [name, manifest] : inventory.services) {
    checkTagsIn(manifest.vars, problems);
    for (const SelectedVars& entry : manifest.vars_for) checkTagsIn(entry.vars, problems);
  }
}

}  // namespace cctl
