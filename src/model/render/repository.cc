#include "model/render/repository.h"

#include <algorithm>

#include "model/core/primary.h"
#include "model/core/secrets.h"
#include "model/render/member_uses.h"
#include "model/render/secret_uses.h"

namespace cctl {

std::vector<TemplateText> repositoryTexts(const RepositorySettings& settings) {
  std::vector<TemplateText> texts{settings.url};
  for (const auto& [name, text] : settings.env) texts.push_back(text);
  return texts;
}

InstanceId repositoryOwner(const Manifest& manifest, const InstanceId& id) {
  return manifest.isReplicaSet() ? InstanceId{id.service, kWholeReplicaSet} : id;
}

std::string repositoryPath(const InstanceId& owner) {
  return owner.index == kWholeReplicaSet ? owner.service.str() + "/primary" : owner.text();
}

Result<Repository> renderRepository(const RepositorySettings& settings, const std::string& cluster,
                                    const InstanceId& id, const SecretValues& secrets) {
  Problems problems;
  const TemplateContext scope = TemplateValue::Object{{"secret", secretScope(secrets)}};
  const auto render = [&](const TemplateText& one) {
    return renderTemplate(one.text, one.where, scope, problems);
  };
  const std::string base = render(settings.url);
  Repository repository{fmt::format("{}{}{}/{}", base,
                                    base.ends_with('/') || base.ends_with(':') ? "" : "/", cluster,
                                    repositoryPath(id))};
  for (const auto& [name, text] : settings.env) repository.env[name] = render(text);
  if (!problems.empty()) return fail(toError(problems.sorted()));
  for (const std::string& name : membersNamedIn(repositoryTexts(settings), "secret"))
    if (secrets.contains(name)) repository.secrets.push_back(secrets.at(name));
  std::vector<std::string_view> texts{base};
  for (const auto& [name, value] : repository.env) texts.emplace_back(value);
  for (const std::string& form : secretsFoundIn(texts, repository.secrets))
    if (std::ranges::count(repository.secrets, form) == 0) repository.secrets.push_back(form);
  return repository;
}

}  // namespace cctl
