#include "serve/api/waivers.h"

#include <algorithm>
#include <map>

#include "serve/api/access.h"
#include "serve/api/action_controls.h"

namespace cctl::serve {
namespace {

using Keys = std::vector<std::string_view>;

// The most harmful options come last, and are dropped first.
Keys withoutNeedless(Keys needed, const std::function<bool(const Keys&)>& works) {
  for (size_t i = needed.size(); i-- > 0;) {
    Keys fewer = needed;
    std::erase(fewer, needed[i]);
    if (works(fewer)) needed = fewer;
  }
  return needed;
}

bool losesData(const Keys& keys) {
  return std::ranges::any_of(keys,
                             [](std::string_view key) { return !findControl(key)->loss.empty(); });
}

}  // namespace

std::vector<std::string> findWaivers(const CommandCall& refused, bool is_for_host,
                                     const std::function<bool(const CommandCall&)>& goes_ahead) {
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
  bool has_chosen = false;
  for (const ActionControl* control : controlsOf(*row, is_for_host)) {
    has_chosen |= !control->excludes.empty() && is_set(control->key);
    if (control->waives && !is_set(control->key) && !is_set(control->excludes) &&
        (!refused.reader || mayUseOption(*refused.reader, *row, control->key)))
      (control->excludes.empty() ? combinable : choices).push_back(control->key);
  }

  std::vector<Keys> ways;
  for (const std::string_view choice : choices) {
    Keys needed = combinable;
    if (!choice.empty())
      needed.insert(needed.begin(), choice);
    else if (!has_chosen)
      std::erase_if(needed, [](std::string_view key) { return findControl(key)->needs_choice; });
    if (works(needed)) ways.push_back(withoutNeedless(std::move(needed), works));
  }
  if (!std::ranges::all_of(ways, losesData)) std::erase_if(ways, losesData);

  std::vector<std::string> waivers;
  for (const Keys& way : ways)
    for (const std::string_view key : way)
      if (std::ranges::count(waivers, key) == 0) waivers.emplace_back(key);
  return waivers;
}

}  // namespace cctl::serve
