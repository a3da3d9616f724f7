#include "cli/repository/build_variables.h"

#include <algorithm>
#include <cstdlib>
#include <set>

#include "base/digest.h"
#include "base/file.h"
#include "base/split.h"
#include "model/render/render.h"
#include "transport/shell_quote.h"

namespace cctl::cli {
namespace {

// As $NAME or ${NAME} in `run`, or as a build argument without a value.
std::set<std::string> variablesNamedBy(const BuildSettings& settings) {
  constexpr std::string_view kArgument = "--build-arg=";
  std::set<std::string> names;
  const std::vector<std::string_view> parts = splitAt(settings.run, "$");
  for (size_t i = 1; i < parts.size(); ++i) {
    const std::string_view rest = parts[i].substr(parts[i].starts_with('{') ? 1 : 0);
    names.emplace(rest.substr(0, rest.find_first_not_of("ABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_")));
  }
  for (size_t i = 0; i < settings.options.size(); ++i)
    if (const std::string& option = settings.options[i]; option.starts_with(kArgument))
      names.insert(option.substr(kArgument.size()));
    else if (i > 0 && settings.options[i - 1] + "=" == kArgument)
      names.insert(option);
  for (const char* of_shell : {"", "HOME", "PATH", "PWD", "TMPDIR", "USER"}) names.erase(of_shell);
  return names;
}

// A line for each one that is set, by its name. The mark is too short to give a password away.
std::map<std::string, std::string> variableMarksOf(const CommitBuild& build) {
  std::map<std::string, std::string> lines;
  for (const std::string& name : variablesNamedBy(build.settings))
    if (const char* value = std::getenv(name.c_str()))
      lines[name] = fmt::format("{}={:.4}\n", name, sha256Hex(name + value));
  return lines;
}

std::string variablesFileOf(const CommitBuild& build) {
  return fmt::format("{}/{}/{}/variables", build.store.directory(), build.application,
                     build.version);
}

// Nullopt if it needs more than `vars` and `cluster`, or is secret: a bundle is public.
std::optional<std::string> valueForBuild(const Inventory& inventory, const Manifest& manifest,
                                         const TemplateText& value) {
  const RenderInput input = sampleInput(inventory, manifest);
  TemplateContext scope = buildScope(input);
  std::erase_if(*scope.object(),
                [](const auto& one) { return one.first != "vars" && one.first != "cluster"; });
  Problems problems;
  std::string text = renderTemplate(value.text, value.where, scope, problems);
  const auto is_in_text = [&](const std::string& secret) {
    return text.find(secret) != std::string::npos;
  };
  if (!problems.empty() ||
      std::ranges::any_of(secretVariableValues(inventory, manifest, input.host), is_in_text))
    return std::nullopt;
  return text;
}

}  // namespace

BuildSettings withBundledVariables(const Inventory& inventory, const ServiceName& name) {
  const Manifest& manifest =
      inventory.services.at(inventory.processesOf(inventory.applicationOf(name)).front());
  BuildSettings settings = *buildSettingsOf(inventory, name);
  for (const auto& [variable, value] : manifest.env)
    for (const char* prefix : {"NEXT_PUBLIC_", "REACT_APP_", "VITE_", "VUE_APP_"}) {
      const auto text =
          variable.starts_with(prefix) ? valueForBuild(inventory, manifest, value) : std::nullopt;
      if (!text) continue;
      const std::string assignment = fmt::format("{}={}", variable, *text);
      if (!settings.dockerfile.empty())
        settings.options.insert(settings.options.begin(), "--build-arg=" + assignment);
      else if (!settings.run.empty())
        settings.run = fmt::format("export {}\n{}", ssh::shellQuote(assignment), settings.run);
    }
  return settings;
}

Result<void> recordBuildVariables(const CommitBuild& build) {
  if (variablesNamedBy(build.settings).empty()) return {};
  std::string text;
  for (const auto& [name, line] : variableMarksOf(build)) text += line;
  return replaceFile(variablesFileOf(build), text, 0644);
}

Result<void> checkBuildVariables(const CommitBuild& build) {
  const Result<std::string> recorded = readFile(variablesFileOf(build));
  for (const auto& [name, line] : variableMarksOf(build))
    if (recorded && recorded->find(line) == std::string::npos)
      return fail(Code::kRefused,
                  "{0} {1} was built with another value of {2}; write each environment's value "
                  "into its `build`, or run 'clusterctl release build {0} NEWVERSION' and deploy "
                  "that; 'clusterctl deploy {0} {1}' takes the stored build",
                  build.application, build.version, name);
  return {};
}

}  // namespace cctl::cli
