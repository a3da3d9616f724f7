#include "ops/queries/unapplied_edits.h"

#include <algorithm>

#include "model/config/defaults.h"
#include "model/render/secret_uses.h"
#include "ops/core/difference.h"
#include "ops/rendering/as_written.h"
#include "ops/rendering/render_context.h"
#include "ops/secrets/secret_reader.h"

namespace cctl::ops {
namespace {

Result<protocol::GenerationSpec> askRunningGeneration(Operation& operation, const Placed& placed) {
  CCTL_TRY(HostConnection * host, operation.fleet.await(placed.host));
  return host->shim->call<protocol::GenerationSpec>(
      protocol::GenerationRequest{operation.ref(placed.instance), 0}, Deadline::in(kRequestTimeout),
      operation.cancel);
}

Result<protocol::GenerationSpec> renderInPlaceOf(Operation& operation, const Manifest& manifest,
                                                 const Placed& placed,
                                                 const protocol::GenerationSpec& running,
                                                 const Version& version, SecretValues secrets) {
  CCTL_TRY(const EndpointsByService endpoints, endpointsFor(operation.registers, manifest));
  CCTL_TRY(const Desired desired, readDesired(operation.registers, manifest.service));
  CCTL_TRY(const HostConnection* host, operation.fleet.await(placed.host));
  RenderContext outside{.secrets = std::move(secrets)};
  CCTL_CHECK(addMemberLists(operation, operation.inventory(), manifest,
                            placementOf(manifest.service, desired), outside));
  return renderToday(*host,
                     {.inventory = &operation.inventory(),
                      .manifest = &manifest,
                      .id = placed.instance,
                      .version = version.empty() ? Version(running.version) : version,
                      .release_digest = running.release_digest,
                      .ports = {},
                      .endpoints = &endpoints,
                      .context = &outside},
                     running);
}

// A secret keeps its running value if its source is absent, or may wait for a person.
SecretValues secretsAtHand(const Operation& operation, const Manifest& manifest,
                           const protocol::GenerationSpec& running) {
  const Inventory& inventory = operation.inventory();
  SecretValues values = secretsInFacts(running.facts);
  const SecretSources needed = neededSecrets(inventory, manifest, DeployHooks::kSkip);
  for (const auto& [name, source] : needed)
    if (const auto value = readSecretAtHand(name, source, inventory.directory))
      values[name] = *value;
  for (const auto& [key, placeholder] : placeholderSecrets(needed))
    values.try_emplace(nameInSecretKey(key), placeholder);
  return values;
}

// In the words of `plan`.
Result<std::vector<std::string>> findUnappliedEdits(Operation& operation, const Manifest& manifest,
                                                    const Placed& placed) {
  CCTL_TRY(const auto running, askRunningGeneration(operation, placed));
  // New defaults are no edit.
  CCTL_TRY(const Desired desired, readDesired(operation.registers, manifest.service));
  const std::optional<Spec> older = specWithOldDefaults(
      operation.inventory(), manifest, Version(desired.version), desired.spec_digest);
  const Manifest edited = running.has_home ? manifest : withoutSandboxDefaults(manifest);
  if (const auto fresh = renderInPlaceOf(operation, older ? older->manifest : edited, placed,
                                         running, {}, secretsAtHand(operation, manifest, running)))
    if (const Difference found = differenceOf(running, *fresh);
        !found.empty() && !(older && found.isUpdate()))
      return found.reasons;
  // An edit of `place` or `route` changes no instance.
  CCTL_TRY(const bool is_applied,
           runsAsWritten(operation, operation.inventory(), manifest, placed.host));
  if (is_applied) return {};
  return std::vector<std::string>{"manifest"};
}

}  // namespace

Result<RenderedInstance> renderPlaced(Operation& operation, const Manifest& manifest,
                                      const Placed& placed, const Version& version) {
  RenderedInstance rendered;
  rendered.id = placed.instance;
  CCTL_TRY(rendered.running, askRunningGeneration(operation, placed));
  CCTL_TRY(const SecretValues secrets, secretsFor(operation, operation.inventory(), manifest,
                                                  SecretsFrom::kSources, DeployHooks::kSkip));
  CCTL_TRY(rendered.fresh,
           renderInPlaceOf(operation, manifest, placed, rendered.running, version, secrets));
  return rendered;
}

void warnOfUnappliedEdits(Operation& operation, const Placement& instances,
                          const std::vector<HostName>& skipped) {
  const Inventory& inventory = operation.inventory();
  std::set<ServiceName> asked;
  std::map<ServiceName, std::set<std::string>> edits;  // by application
  for (const Placed& placed : instances) {
    const ServiceName& service = placed.instance.service;
    if (std::ranges::count(skipped, placed.host) > 0 || !asked.insert(service).second) continue;
    if (inventory.services.at(service).is_stand_in) continue;
    const auto found = findUnappliedEdits(operation, inventory.services.at(service), placed);
    if (!found && found.error().code != Code::kNotFound) break;  // each further one could time out
    if (found && !found->empty())
      edits[inventory.applicationOf(service)].insert(found->begin(), found->end());
  }
  for (const auto& [name, reasons] : edits)
    operation.warnOnce(
        name.str(),
        fmt::format("a restart keeps the deployed settings, so these edits are not applied: {0}; "
                    "see 'clusterctl plan {1} --diff', and run 'clusterctl apply {1}'",
                    fmt::join(reasons, "; "), name));
}

}  // namespace cctl::ops
