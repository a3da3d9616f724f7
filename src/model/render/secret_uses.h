// Which {{secret.NAME}} values a service or an alert target needs. Pure: no source is read.
#pragma once

#include <string>
#include <string_view>

#include "model/config/inventory.h"
#include "model/render/render.h"

namespace cctl {

// The secrets that the service's templates name, with their sources. The manifest's definition
// wins over the cluster's. The templates are those of `inventory`. A secret that differs by host
// has an entry for each host of the service's place.
SecretSources neededSecrets(const Inventory& inventory, const Manifest& manifest,
                            DeployHooks deploy_hooks = DeployHooks::kInclude);

// Every secret that the service or the webhook may use. With `secrets_from`, that is any that it
// names. A team's service has none of the cluster's, except those of its backups.
SecretSources definedSecrets(const Inventory& inventory, const Manifest& manifest);
SecretSources definedSecrets(const Inventory& inventory, const WebhookTarget& target);

// The secrets that the webhooks of the leader's alerts name.
SecretSources neededAlertSecrets(const Inventory& inventory);

// Whether the text has a tag such as {{secret.NAME}}.
bool namesSecret(std::string_view text);

// "(secret NAME)" for each source: for output that must not resolve anything.
SecretValues placeholderSecrets(const SecretSources& sources);

// The value of `secret` in a template's scope.
TemplateValue secretScope(const SecretValues& values);

// The values that a generation was rendered with, from its Rendered::facts.
SecretValues secretsInFacts(std::string_view facts);

}  // namespace cctl
