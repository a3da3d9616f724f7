#include "serve/api/waivers.h"

#include <algorithm>
#include <map>

#include "serve/api/action_controls.h"

namespace cctl::serve {

std::vector<std::string> findWaivers(const CommandCall& refused, bool is_for_host,
                                     const std::function<bool(const CommandCall&)>& goes_ahead) {
  using Keys = std::vector<std::string_view>;
  const CommandRow* row = findCommandRow(refused.words);
  if (row == nullptr) return {};
  const auto is_set = [&](std::string_view key) {
    return std::ranges::count(refused.options, CommandOption{key}.spelling()) > 0;
  };
  std::map<Keys, bool> tried = {{Keys(), false}};
  const auto works = [&](const Keys& keys) {
    if (const auto known = tried.find(keys); known != tried.end()) return known->second;
    CommandCall call = refused;
    for (const std::string_view key : keys) call.options.push_back(CommandOption{key}.spelling());
    return tried[keys] = goes_ahead(call);
  };

  Keys combinable;
  Keys choices = {""};  // of options that exclude each other; "" is none of them
  for (const ActionControl* control : controlsOf(*row, is_for_host))
    if (control->waives && !is_set(control->key) && !is_set(control->excludes))
      (control->excludes.empty() ? combinable : choices).push_back(control->key);

  std::vector<std::string> waivers;
  for (const std::string_view choice : choices) {
    Keys needed = combinable;
    if (!choice.empty()) needed.insert(needed.begin(), choice);
    if (!works(needed)) continue;
    for (size_t i = needed.size(); i-- > 0;) {
      Keys fewer = needed;
      std::erase(fewer, needed[i]);
      if (works(fewer)) needed = fewer;
    }
    for (const std::string_view key : needed)
      if (std::ranges::count(waivers, key) == 0) waivers.emplace_back(key);
  }
  return waivers;
}

}  // namespace cctl::serve
