// help, completion, version
#include <CLI/CLI.hpp>
#include <nlohmann/json.hpp>

#include "base/build.h"
#include "base/version.h"
#include "cli/command.h"
#include "cli/completion.h"
#include "cli/help/help_text.h"
#include "model/parse/disk_files.h"
#include "model/parse/load.h"
#include "release/release_store.h"
#include "transport/library_versions.h"
#include "transport/ssh_config.h"

namespace cctl::cli {
namespace {

// ---- help ------------------------------------------------------------------------------------

Result<int> runHelp(Context& context, const std::vector<std::string>& words) {
  const CommandShape program = shapeOf(commandTable());
  CCTL_TRY(const CommandShape* command, findCommand(program, words));
  Json json = helpJson(*command);
  json["format"] = 1;
  context.printEither(json, fullHelp(*command));
  return 0;
}

Run defineHelp(CLI::App& app) {
  auto words = std::make_shared<std::vector<std::string>>();
  app.add_option("COMMAND", *words);
  return [words](Context& context) { return runHelp(context, *words); };
}

// ---- completion ------------------------------------------------------------------------------

std::function<Run(CLI::App&)> defineScript(Shell shell) {
  return [shell](CLI::App&) -> Run {
    return [shell](Context& context) -> Result<int> {
      context.print(completionScript(shell));
      return 0;
    };
  };
}

std::vector<std::string> versionsOf(const Inventory& inventory, const std::string& service) {
  std::vector<std::string> versions;
  const auto name = parseServiceName(service);
  if (!name) return versions;
  const release::ReleaseStore store(ssh::expandTilde(inventory.releases, ssh::homeDirectory()));
  if (const auto found = store.list(inventory.applicationOf(*name)))
    for (const release::ReleaseSummary& info : found->releases)
      versions.push_back(info.version.str());
  return versions;
}

// Whatever is wrong with the user's files, the shell is not to hear of it: then only commands and
// options are offered.
Result<int> runWords(Context& context, const std::vector<std::string>& words) {
  const CommandShape shape = shapeOf(commandTable());
  const std::string directory = inventoryAmong(shape, words, context.globals().inventory);
  const LoadedInventory loaded =
      loadInventory(DiskFiles(), ssh::expandTilde(directory, ssh::homeDirectory()));
  CompletionNames names;
  if (loaded.inventory) {
    names.inventory = &*loaded.inventory;
    names.versions = [&](const std::string& service) {
      return versionsOf(*loaded.inventory, service);
    };
  }
  context.print(completionText(complete(shape, words, names)));
  return 0;
}

Run defineWords(CLI::App& app) {
  auto words = std::make_shared<std::vector<std::string>>();
  app.add_option("WORDS", *words);
  return [words](Context& context) { return runWords(context, *words); };
}

// ---- version ---------------------------------------------------------------------------------

Result<int> runVersion(Context& context) {
  const std::string commit(commitId());
  const ssh::LibraryVersions libraries = ssh::libraryVersions();
  if (context.json())
    context.printJsonLine({{"format", 1},
                           {"version", kVersion},
                           {"commit", commit.empty() ? Json() : Json(commit)},
                           {"libssh", libraries.libssh},
                           {"openssl", libraries.openssl}});
  else
    context.print(fmt::format("clusterctl {}\ncommit {}\nlibssh {}\nOpenSSL {}\n", kVersion,
                              commit.empty() ? "unknown" : commit, libraries.libssh,
                              libraries.openssl));
  return 0;
}

}  // namespace

std::vector<Command> otherCommands() {
  const std::vector<Command> shells = {
      {"bash", "Print the completion script for bash", "", defineScript(Shell::kBash), {}},
      {"zsh", "Print the completion script for zsh", "", defineScript(Shell::kZsh), {}},
      {"fish", "Print the completion script for fish", "", defineScript(Shell::kFish), {}},
      {"words", "List the completions of a partial command line", "", defineWords, {}},
  };
  return {
      {"help", "Show the full help of a command", "Other", defineHelp, {}},
      {"completion", "Print a shell completion script", "Other", {}, shells},
      {"version",
       "Show the versions of clusterctl and its libraries",
       "Other",
       [](CLI::App&) { return Run(runVersion); },
       {}},
  };
}

}  // namespace cctl::cli
