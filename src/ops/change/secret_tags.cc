#include "ops/change/secret_tags.h"

#include <algorithm>

#include "model/render/secret_uses.h"
#include "model/render/unsafe_secrets.h"
#include "ops/artifacts/specs.h"
#include "ops/secrets/secret_values.h"
#include "ops/secrets/value_keepers.h"

namespace cctl::ops {

Result<void> checkSecretTags(Operation& operation, const Intent& intent, const Desired& desired) {
  const Inventory& inventory = *intent.setting.inventory;
  const Manifest& manifest = intent.manifest();
  const SecretValues& values = intent.setting.context->secrets;
  const std::vector<SecretInArguments> arguments = findSecretsInArguments(manifest);
  const std::vector<BrokenTag> broken = findBrokenTags(manifest, inventory.templates, values);
  if (arguments.empty() && broken.empty()) return {};

  Spec deployed;
  if (!desired.spec_digest.empty()) {
    CCTL_TRY(deployed, fetchSpec(operation, intent.service(), desired.spec_digest,
                                 hostsToAsk(operation.inventory(), desired)));
  }
  const std::vector<SecretInArguments> known_arguments = findSecretsInArguments(deployed.manifest);
  for (const SecretInArguments& one : arguments)
    if (std::ranges::none_of(known_arguments, [&](const SecretInArguments& known) {
          return std::ranges::equal(*one.command, *known.command, {}, &TemplateText::text,
                                    &TemplateText::text);
        }))
      return fail(
          Code::kBadInput,
          "{0}: nothing was changed: {2} has the secret {1} ({3}), and every user of a host can "
          "read a program's arguments. Pass it as `env: {{NAME: \"{{{{secret.{1}}}}}\"}}`, or "
          "in a file of `config`. If the program erases its arguments, write "
          "{{{{secret.{1} | raw}}}}",
          intent.service(), one.secret, one.what, one.command->front().where.text());
  if (broken.empty()) return {};

  SecretValues unchanged =
      currentStoredValues(operation, intent.service(), neededSecrets(inventory, manifest))
          .value_or(SecretValues());
  std::erase_if(unchanged, [&](const auto& one) {
    return !values.contains(one.first) || values.at(one.first) != one.second;
  });
  const auto known = findBrokenTags(deployed.manifest, deployed.templates, unchanged);
  for (const BrokenTag& tag : broken)
    if (std::ranges::count(broken, tag) > std::ranges::count(known, tag))
      return fail(Code::kBadInput,
                  "{0}: nothing was changed: the secret {1} has a character that would break "
                  "templates/{2}. Escape it with {{{{secret.{1} | {3}}}}}, or write "
                  "{{{{secret.{1} | raw}}}} if the program takes it as it is",
                  intent.service(), tag.secret, tag.file, tag.filter);
  return {};
}

}  // namespace cctl::ops
