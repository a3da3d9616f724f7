#include "model/render/secret_uses.h"

#include <algorithm>
#include <nlohmann/json.hpp>

#include "model/place/placement.h"
#include "model/render/member_uses.h"
#include "model/render/repository.h"
#include "model/render/template_tags.h"

namespace cctl {
namespace {

// Tags in hidden sections count too, because other endpoints or another host may show them.
void addNamedSecrets(std::string_view text, const SecretSources& defined, SecretSources& named) {
  Problems syntax;
  for (const Tag& tag : scanTags(text, {}, syntax)) {
    if (tag.kind == TagKind::kComment) continue;
    const std::vector<std::string> parts = splitName(tag.name);
    if (parts.empty() || parts[0] != "secret") continue;
    if (parts.size() == 1 && tag.kind == TagKind::kSection)
      named.insert(defined.begin(), defined.end());
    else if (parts.size() > 1 && defined.contains(parts[1]))
      named.insert(*defined.find(parts[1]));
  }
}

// Defines each name that `text` uses and `defined` lacks as an entry of the collections.
void addEntries(std::string_view text, const std::vector<SecretSource>& collections,
                SecretSources& defined) {
  for (const std::string& name : membersNamedIn({{std::string(text), {}}}, "secret"))
    defined.emplace(
        name,
        SecretSource{SecretSource::Kind::kEntry, name, {}, collections.front().where, collections});
}

// The secrets of the ingress and of backups are stored like the others, but are part of no
// rendering.
std::vector<TemplateText> textsWithSecrets(const Inventory& inventory, const Manifest& manifest,
                                           DeployHooks deploy_hooks) {
  std::vector<TemplateText> texts = templateTexts(manifest, inventory.templates, deploy_hooks);
  for (const std::string& name : ingressSecretsOf(manifest))
    texts.push_back({fmt::format("{{{{secret.{}}}}}", name), manifest.where});
  if (manifest.backup) texts.append_range(repositoryTexts(manifest.backup->repository));
  return texts;
}

}  // namespace

SecretSources neededSecrets(const Inventory& inventory, const Manifest& manifest,
                            DeployHooks deploy_hooks) {
  const SecretSources defined = definedSecrets(inventory, manifest);
  SecretSources named;
  if (defined.empty()) return named;
  for (const TemplateText& text : textsWithSecrets(inventory, manifest, deploy_hooks))
    addNamedSecrets(text.text, defined, named);
  for (const auto& [name, source] : defined)
    if (source.differsByHost() && named.erase(name) > 0)
      for (const HostName& host : eligibleHosts(inventory, manifest))
        named[secretKeyOf(name, host.str())] =
            source.forHost(host.str(), inventory.hosts.at(host).knownAddress());
  return named;
}

SecretSources definedSecrets(const Inventory& inventory, const Manifest& manifest) {
  SecretSources defined = manifest.secret_sources;
  if (!manifest.team.empty()) {
    if (manifest.backup)
      for (const std::string& name :
           membersNamedIn(repositoryTexts(manifest.backup->repository), "secret"))
        defined[name] = {.name = kSentSecretSource};
    return defined;
  }
  defined.insert(inventory.secret_sources.begin(), inventory.secret_sources.end());
  std::vector<SecretSource> collections;
  for (const auto* from : {&manifest.secrets_from, &inventory.secrets_from})
    if (*from) collections.push_back(**from);
  if (collections.empty()) return defined;
  for (const TemplateText& text : textsWithSecrets(inventory, manifest, DeployHooks::kInclude))
    addEntries(text.text, collections, defined);
  return defined;
}

SecretSources definedSecrets(const Inventory& inventory, const WebhookTarget& target) {
  SecretSources defined = inventory.secret_sources;
  if (inventory.secrets_from)
    for (const TemplateText* text : {&target.url, &target.routing_key})
      addEntries(text->text, {*inventory.secrets_from}, defined);
  return defined;
}

SecretSources neededAlertSecrets(const Inventory& inventory) {
  SecretSources named;
  for (const LeaderAlert& alert : inventory.leader_alerts)
    if (const auto* webhook = std::get_if<WebhookTarget>(&alert.target))
      for (const TemplateText* text : {&webhook->url, &webhook->routing_key})
        addNamedSecrets(text->text, definedSecrets(inventory, *webhook), named);
  return named;
}

TemplateValue secretScope(const SecretValues& values) {
  return TemplateValue::Object(values.begin(), values.end());
}

bool namesSecret(std::string_view text) {
  return !membersNamedIn({{std::string(text), {}}}, "secret").empty();
}

SecretValues placeholderSecrets(const SecretSources& sources) {
  SecretValues values;
  for (const auto& [name, source] : sources)
    values[name] = fmt::format("(secret {})", nameInSecretKey(name));
  return values;
}

SecretValues secretsInFacts(std::string_view facts) {
  const Json json = Json::parse(facts, nullptr, false);
  SecretValues values;
  if (const auto stored = json.find("secret"); stored != json.end())
    for (const auto& [name, value] : stored->items())
      if (value.is_string()) values[name] = value.get<std::string>();
  return values;
}

}  // namespace cctl
