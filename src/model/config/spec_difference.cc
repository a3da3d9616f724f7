#include "model/config/spec_difference.h"

#include <nlohmann/json.hpp>

namespace cctl {
namespace {

constexpr size_t kMostSettingNames = 12;

// Each variable is one setting, "vars_for.NAME", with the entries that set it.
void addSelectedVariables(const Json& entries, std::map<std::string, Json>& settings) {
  for (const Json& entry : entries)
    for (const auto& [name, value] : entry.at("vars").items())
      settings["vars_for." + name].push_back(
          Json::array({entry.value("hosts", Json()), entry.value("instances", Json()), value}));
}

std::map<std::string, Json> settingsByName(const Spec& spec) {
  std::map<std::string, Json> settings;
  const Json keys = Json::parse(spec.manifest.source.canonical());
  for (const auto& [key, value] : keys.items()) {
    if (key == "vars_for")
      addSelectedVariables(value, settings);
    else if (!value.is_object() || value.empty())
      settings[key] = value;
    else
      for (const auto& [inner, part] : value.items())
        settings[fmt::format("{}.{}", key, inner)] = part;
  }
  for (const auto& [name, file] : spec.templates) settings["template " + name] = file.text;
  if (const auto& backup = spec.manifest.backup) {
    settings["backups.repository"] = backup->repository.url.text;
    for (const auto& [name, value] : backup->repository.env)
      settings["backups.env"][name] = value.text;
  }
  return settings;
}

std::map<std::string, Json> findDifferingSettings(const Spec& a, const Spec& b) {
  std::map<std::string, Json> differing = settingsByName(a);
  for (const auto& [name, value] : settingsByName(b))
    if (const auto [old, is_new] = differing.emplace(name, value); !is_new && old->second == value)
      differing.erase(old);
  return differing;
}

std::string describeSettingChange(const std::string& name, const Spec& before, const Spec& after) {
  if (name.starts_with("template ")) return name + " differs";
  const std::string key = name.substr(0, name.find('.'));
  const auto* old = before.manifest.source.find(key);
  if ((old == nullptr) != (after.manifest.source.find(key) == nullptr))
    return fmt::format("`{}` is {}", key, old == nullptr ? "added" : "removed");
  return key == "place" && old != nullptr ? "`place` was " + old->canonical()
                                          : fmt::format("`{}` differs", key);
}

}  // namespace

std::vector<std::string> describeSettingChanges(const Spec& before, const Spec& after) {
  std::vector<std::string> changes;
  for (const auto& [name, value] : findDifferingSettings(before, after))
    if (std::string text = describeSettingChange(name, before, after);
        changes.empty() || changes.back() != text)
      changes.push_back(std::move(text));
  return changes;
}

std::vector<std::string> differingSettings(const Spec& a, const Spec& b) {
  const std::map<std::string, Json> differing = findDifferingSettings(a, b);
  std::vector<std::string> names;
  for (const auto& [name, value] : differing)
    if (names.size() < kMostSettingNames) names.push_back(fmt::format("{:.80}", name));
  if (differing.size() > names.size())
    names.push_back(fmt::format("{} more", differing.size() - names.size()));
  return names;
}

SettingValues editedSettings(const Spec& before, const Spec& after) {
  const std::map<std::string, Json> now = settingsByName(after);
  SettingValues edits;
  for (const auto& [name, value] : findDifferingSettings(before, after))
    edits[name] = now.contains(name) ? dumpJson(now.at(name)) : "";
  return edits;
}

}  // namespace cctl
