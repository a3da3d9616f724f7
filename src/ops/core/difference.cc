#include "ops/core/difference.h"

#include <algorithm>
#include <nlohmann/json.hpp>
#include <set>
#include <utility>

#include "model/core/secrets.h"
#include "model/core/text_diff.h"
#include "model/render/secret_uses.h"
#include "protocol/generation_edits.h"
#include "protocol/generation_spec.h"

namespace cctl::ops {
namespace {

using protocol::GenerationSpec;

// Says the version itself; what changes with every version would only repeat it.
constexpr std::string_view kVersionVariable = "CLUSTERCTL_VERSION";

const protocol::ConfigFile* fileIn(const GenerationSpec& spec, const std::string& path) {
  for (const protocol::ConfigFile& file : spec.config)
    if (file.path == path) return &file;
  return nullptr;
}

std::string contentOf(const protocol::ConfigFile* file) {
  return file == nullptr ? std::string() : file->content;
}

// A part of what it was rendered from; null where its host kept none.
Json factOf(const GenerationSpec& spec, const char* name) {
  const Json facts = Json::parse(spec.facts, nullptr, false);
  return facts.is_object() && facts.contains(name) ? facts.at(name) : Json();
}

// What either names as a secret, with the values that it has in this one: it may have been named
// since, or be none any more.
std::vector<std::string> secretsIn(const GenerationSpec& spec, const GenerationSpec& other) {
  std::vector<std::string> values = spec.secrets;
  const Json vars = factOf(spec, "vars");
  for (const GenerationSpec* naming : {&spec, &other}) {
    for (const Json& name : factOf(*naming, "secrets")) {
      if (!name.is_string()) continue;
      if (vars.is_object() && vars.contains(name)) addSecretValues(vars.at(name), values);
      const auto entry = spec.env.find(name.get<std::string>());
      if (entry != spec.env.end()) addSecretValues(Json(entry->second), values);
    }
  }
  return withFilteredForms(std::move(values));
}

HiddenTexts hideSecretsOfBoth(const GenerationSpec& running, std::string_view before,
                              const GenerationSpec& fresh, std::string_view after) {
  return hideSecrets(before, secretsIn(running, fresh), after, secretsIn(fresh, running));
}

void addConfig(const GenerationSpec& running, const GenerationSpec& fresh, Difference& found) {
  std::set<std::string> paths;
  for (const auto* spec : {&running, &fresh})
    for (const protocol::ConfigFile& file : spec->config) paths.insert(file.path);
  for (const std::string& path : paths) {
    const protocol::ConfigFile* before = fileIn(running, path);
    const protocol::ConfigFile* after = fileIn(fresh, path);
    if (before && after && *before == *after) continue;
    const bool only_mode = before && after && before->content == after->content;
    found.reasons.push_back(
        only_mode ? fmt::format("config {} mode {} → {}", path, before->mode, after->mode)
                  : fmt::format("config {}{}", path,
                                !before  ? " is new"
                                : !after ? " goes"
                                         : ""));
    if (only_mode) continue;
    HiddenTexts texts = hideSecretsOfBoth(running, contentOf(before), fresh, contentOf(after));
    found.files.push_back({path, std::move(texts.before), std::move(texts.after), !before});
  }
}

void addEnvironment(const GenerationSpec& running, const GenerationSpec& fresh, Difference& found) {
  std::set<std::string> names;
  for (const auto* spec : {&running, &fresh})
    for (const auto& [name, value] : spec->env) names.insert(name);
  for (const std::string& name : names) {
    const auto before = running.env.find(name), after = fresh.env.find(name);
    const bool same =
        before != running.env.end() && after != fresh.env.end() && before->second == after->second;
    if (!same && name != kVersionVariable) found.reasons.push_back("environment " + name);
  }
}

void addPorts(const GenerationSpec& running, const GenerationSpec& fresh, Difference& found) {
  for (const auto& [name, number] : fresh.ports) {
    const auto before = running.ports.find(name);
    if (before == running.ports.end())
      found.reasons.push_back(fmt::format("port {} is new", name));
    else if (before->second != number)
      found.reasons.push_back(fmt::format("port {} {} → {}", name, before->second,
                                          number == 0 ? "auto" : std::to_string(number)));
  }
  for (const auto& [name, number] : running.ports)
    if (fresh.ports.count(name) == 0) found.reasons.push_back(fmt::format("port {} goes", name));
}

void addChangedSecrets(const GenerationSpec& running, const GenerationSpec& fresh,
                       Difference& found) {
  const SecretValues before = secretsInFacts(running.facts);
  for (const auto& [name, value] : secretsInFacts(fresh.facts))
    if (const auto old = before.find(name); old != before.end() && old->second != value)
      found.reasons.push_back(fmt::format("secret {} changed", name));
}

void addTighterBounds(const GenerationSpec& running, const GenerationSpec& fresh,
                      Difference& found) {
  if (fresh.restart.memory_above.value_or(UINT64_MAX) <
      running.restart.memory_above.value_or(UINT64_MAX))
    found.lower_memory_bound = fresh.restart.memory_above;
  const bool is_default =
      fresh.may_start_late || (fresh.container && fresh.container->default_start_timeout);
  if (!is_default && (fresh.start_timeout < running.start_timeout ||
                      protocol::withUnsetApplied(running).may_start_late))
    found.shorter_start_timeout = fresh.start_timeout;
}

// The volumes of `fresh` at whose paths `running` writes to its own layer.
std::vector<std::string> volumesOverLayer(const ContainerSettings& running,
                                          const ContainerSettings& fresh) {
  std::vector<std::string> covered, names;
  for (const auto& [name, inside] : running.volumes) covered.push_back(inside + "/");
  for (const HostMount& mount : running.mounts) covered.push_back(mount.inside + "/");
  for (const auto& volume : fresh.volumes)
    if (std::ranges::none_of(
            covered, [&](const auto& top) { return (volume.second + "/").starts_with(top); }))
      names.push_back(volume.first);
  return names;
}

std::string runText(const GenerationSpec& spec) {
  std::string text;
  for (const std::string& word : spec.argv) text += word + "\n";
  for (const auto& [name, value] : spec.env) text += fmt::format("{}={}\n", name, value);
  return text;
}

}  // namespace

GenerationSpec withoutSecrets(GenerationSpec spec) {
  const std::vector<std::string> secrets = std::exchange(spec.secrets, {});
  spec.facts.clear();
  spec.backup.reset();
  for (std::string* text : protocol::renderedTexts(spec)) *text = hideSecrets(*text, secrets);
  return spec;
}

std::vector<FileDifference> newFilesOf(const GenerationSpec& fresh) {
  GenerationSpec nothing;
  nothing.secrets = fresh.secrets;  // what is hidden is not told to be new
  Difference found;
  addConfig(nothing, fresh, found);
  return std::move(found.files);
}

std::string diffOf(const GenerationSpec& running, const GenerationSpec& fresh) {
  const HiddenTexts run = hideSecretsOfBoth(running, runText(running), fresh, runText(fresh));
  std::string text = unifiedDiff("old/run", "new/run", run.before, run.after);
  Difference files;
  addConfig(running, fresh, files);
  for (const FileDifference& file : files.files)
    text += unifiedDiff("old/" + file.path, "new/" + file.path, file.before, file.after);
  return text;
}

Difference differenceOf(const GenerationSpec& running, const GenerationSpec& fresh) {
  const protocol::GenerationEdit edit = protocol::editBetween(running, fresh);
  Difference found;
  if (running.version != fresh.version)
    found.reasons.push_back(fmt::format("version {} → {}", running.version, fresh.version));
  else if (running.release_digest != fresh.release_digest)
    found.reasons.emplace_back("other content under the same version");
  addChangedSecrets(running, fresh, found);
  addConfig(running, fresh, found);
  addEnvironment(running, fresh, found);
  addPorts(running, fresh, found);
  for (const std::string_view name : edit.names) found.reasons.emplace_back(name);
  if (edit.changes_backup)
    found.reasons.emplace_back(!running.backup ? "backups begin"
                               : !fresh.backup ? "backups end"
                                               : "backup settings");
  if (found.empty() && edit.takes != Takes::kNothing) found.reasons.emplace_back("settings");
  // A changed secret that no text uses is stored all the same.
  found.takes = found.empty() ? Takes::kNothing : std::max(edit.takes, Takes::kUpdate);
  addTighterBounds(running, fresh, found);
  found.gains_sandbox = running.sandbox == Sandbox::kOff && fresh.sandbox != Sandbox::kOff;
  found.changes_user = running.user != fresh.user;
  if (running.container && fresh.container)
    found.new_volumes = volumesOverLayer(*running.container, *fresh.container);
  return found;
}

}  // namespace cctl::ops
