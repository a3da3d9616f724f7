#include "cli/repository/build_variables.h"

#include <cstdlib>
#include <set>
#include <sstream>

#include "base/digest.h"
#include "base/file.h"
#include "base/split.h"
#include "model/core/route.h"
#include "model/parse/schema.h"
#include "model/render/bundler_env.h"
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

// Also true if the Dockerfile cannot be read, which the build reports.
bool declaresArgument(const CommitBuild& build, const std::string& variable) {
  const auto text = readFile(build.tree.top / build.tree.context / build.settings.dockerfile);
  if (!text) return true;
  std::string instruction;
  for (const std::string_view line : splitAt(*text, "\n")) {
    std::istringstream words{std::string(line)};
    std::string last;
    for (std::string word; words >> word && !word.starts_with('#'); last = word)
      if (instruction.empty())
        instruction = toLowerAscii(word);
      else if (instruction == "arg" && word.substr(0, word.find_first_of("=\\")) == variable)
        return true;
    if (!last.empty() && !last.ends_with('\\')) instruction.clear();
  }
  return false;
}

}  // namespace

BuildSettings withBundledVariables(const Inventory& inventory, const ServiceName& name) {
  BuildSettings settings = *buildSettingsOf(inventory, name);
  if (!settings.bundler_env) return settings;
  for (const auto& [variable, value] : bundlerEnvOf(inventory, name)) {
    const std::string assignment = fmt::format("{}={}", variable, value);
    if (!settings.dockerfile.empty())
      settings.options.insert(settings.options.begin(), "--build-arg=" + assignment);
    else if (!settings.run.empty())
      settings.run = fmt::format("export {}\n{}", ssh::shellQuote(assignment), settings.run);
  }
  return settings;
}

ops::BundledValues findBundledValues(Context& context, const Inventory& inventory,
                                     const CommitBuild& build) {
  ops::BundledValues bundled{inventory.cluster};
  if (!build.settings.bundler_env ||
      (build.settings.run.empty() && build.settings.dockerfile.empty()))
    return bundled;
  for (const auto& [variable, digest] : bundlerDigestsOf(inventory, build.application))
    if (build.settings.dockerfile.empty() || declaresArgument(build, variable))
      bundled.digests[variable] = digest;
    else
      context.progress().warning(
          build.application.str(),
          fmt::format("{0} does not reach the build; add `ARG {0}` to the stage of {1} that needs "
                      "it, or set `build.bundler_env: false`",
                      variable, build.settings.dockerfile));
  return bundled;
}

Result<void> recordBuildVariables(const CommitBuild& build) {
  if (variablesNamedBy(build.settings).empty()) return {};
  std::string text;
  for (const auto& [name, line] : variableMarksOf(build)) text += line;
  return replaceFile(variablesFileOf(build), text, 0644);
}

void warnOfBuildVariables(Context& context, const CommitBuild& build) {
  const Result<std::string> recorded = readFile(variablesFileOf(build));
  for (const auto& [name, line] : variableMarksOf(build))
    if (recorded && !recorded->contains(line))
      context.progress().warning(
          build.application.str(),
          fmt::format(
              "the stored {1} was built with another value of {2}; if that is part of the result, "
              "write each environment's value "
              "into its `build`, or run 'clusterctl release build {0} NEWVERSION' and deploy that",
              build.application, build.version, name));
}

}  // namespace cctl::cli
