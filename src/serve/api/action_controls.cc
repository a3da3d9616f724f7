#include "serve/api/action_controls.h"

#include <algorithm>

namespace cctl::serve {
namespace {

constexpr ActionControl kControls[] = {
    {"back", "Move instances back until services are evenly spread", ControlPlace::kCommon},
    {"force", "Also replace instances that are up to date", ControlPlace::kRare},
    {"canary_only", "Change only the canary, and wait", ControlPlace::kRare},
    {"no_rollback", "Keep the finished instances if the change fails", ControlPlace::kRare},
    {"run_hooks", "Run the deploy hooks again", ControlPlace::kRare},
    {"version_only", "Refuse if more than the version changes", ControlPlace::kRare},
    {.key = "lock_wait",
     .label = "Wait up to 10 minutes for another operation",
     .place = ControlPlace::kCommon,
     .value = "10m"},
    {"skip_unreachable", "Skip unreachable hosts", ControlPlace::kCommon, true},
    {"leave", "Keep running instances that cannot move", ControlPlace::kCommon, true, "stop"},
    {"stop", "Stop instances that cannot move", ControlPlace::kCommon, true, "leave"},
    {.key = "keep_data",
     .label = "Keep stateful instances with their data",
     .place = ControlPlace::kRare,
     .waives = true,
     .needs_choice = true},
    {"allow_degraded", "Accept that too few instances serve", ControlPlace::kCommon, true},
    {"overcommit", "Reserve more memory than a host has", ControlPlace::kRare, true},
    {"accept_links", "Accept links that lead out of the data", ControlPlace::kRare, true},
    {.key = "without_data",
     .label = "Go on without the data",
     .place = ControlPlace::kRare,
     .waives = true,
     .loss = "An instance that moves starts empty, or with an outdated copy. If its host can "
             "return soon, wait for it."},
    {"change"},
    {"interrupt"},
    {"reset"},
    {"host"},
    {"from"},
    {"to"},
    {"event"},
    {"service"},
    {"reason"},
};

// `drain` and `undrain` of an instance move nothing.
bool appliesToInstanceDrain(std::string_view key) {
  return key == "lock_wait" || key == "skip_unreachable" || key == "allow_degraded";
}

}  // namespace

const ActionControl* findControl(std::string_view key) {
  const auto* const found = std::ranges::find(kControls, key, &ActionControl::key);
  return found == std::end(kControls) ? nullptr : found;
}

std::vector<const ActionControl*> controlsOf(const CommandRow& row, bool is_for_host) {
  std::vector<CommandOption> options = row.optionsOn(Surface::kApi);
  if (row.api != ApiSubject::kOwnGroup) options.push_back({"lock_wait", true});
  const bool is_instance_drain = row.api == ApiSubject::kServiceOrHost && !is_for_host;
  std::vector<const ActionControl*> controls;
  for (const ActionControl& control : kControls)
    if (control.place != ControlPlace::kNone &&
        std::ranges::count(options, control.key, &CommandOption::key) > 0 &&
        (!is_instance_drain || appliesToInstanceDrain(control.key)))
      controls.push_back(&control);
  return controls;
}

}  // namespace cctl::serve
