#include "model/config/remote_options.h"

#include <algorithm>

#include "base/split.h"

namespace cctl {
namespace {

// A key that takes a value ends with '='.
struct RemoteOptionRow {
  std::string_view command;
  std::string_view keys;
  std::string_view command_line_keys{};  // that the API lacks
};

// Never add an option that names a file or a program, or that selects other services than the
// operands do.
constexpr RemoteOptionRow kRemoteOptionRows[] = {
    {"deploy",
     "skip_unreachable force no_rollback canary_only run_hooks version_only without_data "
     "accept_links allow_degraded",
     "timings"},
    {"rollback", "change= interrupt skip_unreachable no_rollback allow_degraded"},
    {"scale", "reset skip_unreachable without_data allow_degraded"},
    {"restart", "host= skip_unreachable allow_degraded", "parallel="},
    {"start", "host= skip_unreachable"},
    {"stop", "host= skip_unreachable allow_degraded"},
    {"signal", "", "host= skip_unreachable"},
    {"migrate", "from= to= skip_unreachable without_data accept_links allow_degraded"},
    {"drain", "skip_unreachable without_data accept_links allow_degraded stop leave",
     "keep_data parallel="},
    {"undrain", "without_data accept_links allow_degraded back", "keep_data parallel="},
    {"alerts silence", "event= service= reason= host="},
    {"status", "", "strict fail_on="},
    {"logs", "", "host= lines= since= until= grep= context= follow"},
    {"events", "", "since="},
    {"resolve", "", "consistent"},
    {"history", "", "number="},
};

void addRemoteOptions(std::string_view keys, std::vector<RemoteOption>& options) {
  for (const std::string_view key : splitAt(keys, " "))
    if (!key.empty())
      options.push_back({.key = key.substr(0, key.find('=')), .has_value = key.ends_with('=')});
}

}  // namespace

std::string RemoteOption::spelling() const {
  std::string text = std::string("--").append(key);
  std::ranges::replace(text, '_', '-');
  return text;
}

std::vector<RemoteOption> remoteOptionsOf(std::string_view command, RemoteCaller caller) {
  std::vector<RemoteOption> options;
  for (const RemoteOptionRow& row : kRemoteOptionRows) {
    if (row.command != command) continue;
    addRemoteOptions(row.keys, options);
    if (caller == RemoteCaller::kCommandLine) addRemoteOptions(row.command_line_keys, options);
  }
  return options;
}

std::vector<std::string_view> deployFlagsOf(std::string_view command) {
  std::vector<std::string_view> flags;
  if (command != "deploy" && command != "rollback") return flags;
  for (const RemoteOption& option : remoteOptionsOf(command, RemoteCaller::kApi))
    if (!option.has_value && option.key != "interrupt") flags.push_back(option.key);
  return flags;
}

}  // namespace cctl
