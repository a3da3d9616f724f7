#include "ops/core/difference.h"

#include <algorithm>
#include <nlohmann/json.hpp>
#include <set>
#include <utility>

#include "model/core/secrets.h"
#include "model/core/text_diff.h"
#include "model/render/secret_uses.h"
#include "protocol/generation_spec.h"
#include "protocol/shim_settings.h"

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
  if (running.sockets != fresh.sockets) found.reasons.emplace_back("passed sockets");
}

bool sameLimits(const GenerationSpec& a, const GenerationSpec& b) {
  return a.limit_nofile == b.limit_nofile && a.limit_nproc == b.limit_nproc &&
         a.limit_core == b.limit_core && a.limit_memlock == b.limit_memlock &&
         a.limit_stack == b.limit_stack && a.limit_memory == b.limit_memory &&
         a.limit_cpu == b.limit_cpu && a.scheduling == b.scheduling &&
         a.capabilities == b.capabilities;
}

// The rest of the manifest, a word for each part.
void addSettings(const GenerationSpec& running, const GenerationSpec& fresh, Difference& found) {
  const auto say = [&](bool same, const char* word) {
    if (!same) found.reasons.emplace_back(word);
  };
  say(running.argv == fresh.argv, "arguments");
  say(running.user == fresh.user, "user");
  say(running.ready == fresh.ready && running.live == fresh.live &&
          running.start_timeout == fresh.start_timeout &&
          running.may_start_late == fresh.may_start_late,
      "health checks");
  say(sameLimits(running, fresh), "limits");
  say(running.umask == fresh.umask, "umask");
  say(running.boot_waits == fresh.boot_waits, "boot");
  say(running.restart == fresh.restart, "restart policy");
  say(running.stop_signal == fresh.stop_signal && running.stop_grace == fresh.stop_grace &&
          running.stop_main_only == fresh.stop_main_only &&
          running.saving_grace == fresh.saving_grace,
      "how it is stopped");
  say(running.log_max_size == fresh.log_max_size && running.log_keep == fresh.log_keep,
      "log limits");
  say(running.log_mode == fresh.log_mode, "log mode");
  say(running.schedule == fresh.schedule, "schedule");
  say(running.pre_start == fresh.pre_start, "pre_start hook");
  say(running.pre_stop == fresh.pre_stop, "pre_stop hook");
  say(running.check == fresh.check, "check");
  say(running.reload == fresh.reload && running.reload_signal == fresh.reload_signal, "reload");
  say(running.workdir == fresh.workdir, "workdir");
  say(running.shared == fresh.shared, "shared paths");
  say(running.stateful == fresh.stateful, "stateful");
  say(running.data_of == fresh.data_of, "data_of");
  say(running.primary_probe == fresh.primary_probe, "primary");
  say(running.udp_ports == fresh.udp_ports, "port protocols");
  say(running.links == fresh.links && running.links_waiting_once == fresh.links_waiting_once,
      "links");
  say(running.read_at_start == fresh.read_at_start, "on_change");
  say(running.internal_ports == fresh.internal_ports, "who may connect to its ports");
  say(protocol::withShimSettings(running, fresh).container == fresh.container,
      "container settings");
  say(running.backup == fresh.backup, !running.backup ? "backups begin"
                                      : !fresh.backup ? "backups end"
                                                      : "backup settings");
}

void addChangedSecrets(const GenerationSpec& running, const GenerationSpec& fresh,
                       Difference& found) {
  const SecretValues before = secretsInFacts(running.facts);
  for (const auto& [name, value] : secretsInFacts(fresh.facts))
    if (const auto old = before.find(name); old != before.end() && old->second != value)
      found.reasons.push_back(fmt::format("secret {} changed", name));
}

// What the parts above do not name, because it was added later.
bool sameForService(GenerationSpec a, const GenerationSpec& b) {
  a.generation = b.generation;
  a.spec_digest = b.spec_digest;
  a.secrets = b.secrets;
  a.facts = b.facts;
  a.needs = b.needs;
  a.needs_at_start = b.needs_at_start;
  return a == b;
}

// What the shim can change without the process's help. A secret that only `dump` uses also decides
// whether the config files are private.
GenerationSpec updatedByShim(GenerationSpec running, const GenerationSpec& fresh) {
  if (!protocol::checksNeedNewProcess(running, fresh))
    running = protocol::withShimSettings(std::move(running), fresh);
  if (std::exchange(running.backup, fresh.backup) != fresh.backup)
    running.private_files = fresh.private_files;
  return running;
}

// Whether Effects::reconfigure() turns the one into the other, so that no restart is needed.
bool differsOnlyInConfig(GenerationSpec running, const GenerationSpec& fresh) {
  running.config = fresh.config;
  running.private_files = running.private_files || fresh.private_files;
  if (fresh.check) running.check = fresh.check;
  if (fresh.pre_start) running.pre_start = fresh.pre_start;
  if (fresh.reload) running.reload = fresh.reload;
  return sameForService(updatedByShim(std::move(running), fresh), fresh);
}

// What only the host or the release of clusterctl decides is no reason for a change.
GenerationSpec withDefaultsOf(const GenerationSpec& running, GenerationSpec fresh) {
  fresh.overlaps = running.overlaps;  // like the rest of `upgrade`, it concerns only a replacement
  if (running.backup && fresh.backup && running.backup->is_built_in && fresh.backup->is_built_in) {
    fresh.backup->dump = running.backup->dump;  // the shim runs its own scripts
    fresh.backup->load = running.backup->load;
  }
  if (!running.container || !fresh.container) return fresh;
  if (fresh.container->default_start_timeout && running.container->default_start_timeout)
    fresh.start_timeout = running.start_timeout;
  fresh.container->prefers_nat = running.container->prefers_nat;
  fresh.container->assets_version = running.container->assets_version;
  fresh.application = running.application;  // generations of 0.4.0 have none
  return fresh;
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
  const auto hide = [&](std::string& text) { text = hideSecrets(text, secrets); };
  for (std::string& word : spec.argv) hide(word);
  for (auto& [name, value] : spec.env) hide(value);
  for (protocol::ConfigFile& file : spec.config) hide(file.content);
  for (std::string& word : spec.ready.argv) hide(word);
  if (spec.live)
    for (std::string& word : spec.live->probe.argv) hide(word);
  for (auto* command : {&spec.pre_start, &spec.pre_stop, &spec.check, &spec.reload})
    if (*command)
      for (std::string& word : (*command)->argv) hide(word);
  hide(spec.workdir);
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

Difference differenceOf(const GenerationSpec& stored, const GenerationSpec& rendered) {
  const GenerationSpec running = protocol::withUnsetApplied(stored);
  const GenerationSpec fresh = withDefaultsOf(running, rendered);
  Difference found;
  if (running.version != fresh.version)
    found.reasons.push_back(fmt::format("version {} → {}", running.version, fresh.version));
  else if (running.release_digest != fresh.release_digest)
    found.reasons.emplace_back("other content under the same version");
  addChangedSecrets(running, fresh, found);
  addConfig(running, fresh, found);
  addEnvironment(running, fresh, found);
  addPorts(running, fresh, found);
  addSettings(running, fresh, found);
  if (found.reasons.empty() && !sameForService(running, fresh))
    found.reasons.emplace_back("settings");
  found.config_only = !found.empty() && differsOnlyInConfig(running, fresh);
  found.shim_only = !found.empty() && sameForService(updatedByShim(running, fresh), fresh);
  found.changes_user = running.user != fresh.user;
  if (running.container && fresh.container)
    found.new_volumes = volumesOverLayer(*running.container, *fresh.container);
  return found;
}

}  // namespace cctl::ops
