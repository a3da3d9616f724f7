#include "model/config/manifest.h"

#include <algorithm>
#include "model/core/schedule.h"

namespace cctl {

int Batch::of(int total) const {
  return std::max(1, percent ? static_cast<int>(int64_t{total} * value / 100) : value);
}

bool Manifest::setsVariable(const std::string& name) const {
  const auto sets_it = [&](const SelectedVars& entry) { return entry.vars.contains(name); };
  return vars.contains(name) || std::any_of(vars_for.begin(), vars_for.end(), sets_it);
}

const Port* Manifest::findPort(std::string_view name) const {
  const auto found =
      std::find_if(ports.begin(), ports.end(), [&](const Port& port) { return port.name == name; });
  return found == ports.end() ? nullptr : &*found;
}

bool Manifest::allPortsShareable() const {
  return std::all_of(ports.begin(), ports.end(),
                     [](const Port& port) { return port.isShareable(); });
}

std::string_view onChangeName(OnChange action) {
  switch (action) {
    case OnChange::kNone:
      return "none";
    case OnChange::kReload:
      return "reload";
    case OnChange::kRestart:
      return "restart";
  }
  return "none";
}

bool Manifest::isTask() const { return schedule && schedule->cron == kAtDeploy; }

}  // namespace cctl
