#include "model/render/bundler_env.h"

#include <algorithm>

#include "base/digest.h"
#include "model/core/secrets.h"
#include "model/render/render.h"

namespace cctl {
namespace {

// Nullopt if it needs more than `vars` and `cluster`, or is secret: a bundle is public.
std::optional<std::string> valueForBuild(const Inventory& inventory, const Manifest& manifest,
                                         const TemplateText& value) {
  const RenderInput input = sampleInput(inventory, manifest);
  TemplateContext scope = buildScope(input);
  std::erase_if(*scope.object(),
                [](const auto& one) { return one.first != "vars" && one.first != "cluster"; });
  Problems problems;
  std::string text = renderTemplate(value.text, value.where, scope, problems);
  if (!problems.empty() ||
      !secretsFoundIn({text}, secretVariableValues(inventory, manifest, input.host)).empty())
    return std::nullopt;
  return text;
}

}  // namespace

std::vector<std::pair<std::string, std::string>> bundlerEnvOf(const Inventory& inventory,
                                                              const ServiceName& name) {
  const Manifest& manifest =
      inventory.services.at(inventory.processesOf(inventory.applicationOf(name)).front());
  std::vector<std::pair<std::string, std::string>> found;
  for (const auto& [variable, value] : manifest.env)
    for (const char* prefix : {"NEXT_PUBLIC_", "REACT_APP_", "VITE_", "VUE_APP_"})
      if (variable.starts_with(prefix))
        if (const auto text = valueForBuild(inventory, manifest, value))
          found.emplace_back(variable, *text);
  return found;
}

std::map<std::string, std::string> bundlerDigestsOf(const Inventory& inventory,
                                                    const ServiceName& name) {
  std::map<std::string, std::string> digests;
  for (const auto& [variable, value] : bundlerEnvOf(inventory, name))
    digests[variable] = sha256Hex(value).substr(0, 8);
  return digests;
}

}  // namespace cctl
