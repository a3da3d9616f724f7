#include "model/config/spec.h"

#include <algorithm>
#include <array>
#include <nlohmann/json.hpp>

#include "base/digest.h"
#include "base/json.h"
#include "model/config/defaults.h"
#include "model/parse/read_backup.h"
#include "model/parse/reader.h"
#include "model/render/render.h"

namespace cctl {
namespace {

Result<Manifest> parseManifest(const Json& json, const VariablePaths& false_vars,
                               Defaults defaults) {
  Problems problems;
  Node node;
  if (parseYaml(dumpJson(json), "spec", node, problems))
    if (auto manifest = readManifest(withFalseVars(node, false_vars), problems, defaults);
        manifest && problems.empty())
      return std::move(*manifest);
  return fail(toError(problems.sorted()));
}

Result<RepositorySettings> parseRepository(const Json& json) {
  Problems problems;
  Node node;
  if (parseYaml(dumpJson(json), "spec", node, problems))
    if (RepositorySettings settings = readRepository(node, problems); problems.empty())
      return settings;
  return fail(toError(problems.sorted()));
}

Json manifestOf(const Manifest& manifest) {
  return Json::parse(manifest.source.canonical(), nullptr, false);
}

// Of `vars`, only those that decide a section: for any other, the spec and its digest do not depend
// on quotes.
VariablePaths falseVarsOf(const Manifest& manifest,
                          const std::map<std::string, Template>& templates) {
  VariablePaths paths = falsePathsInVarsFor(manifest.source);
  const Node* vars = manifest.source.find("vars");
  if (vars == nullptr || !hasScalar(*vars, isCapitalizedFalse)) return paths;
  const Inventory empty;
  RenderInput input = sampleInput(empty, manifest);
  input.templates = &templates;
  for (const auto& [path, node] : sectionVariables(input, VariableScope::kShared))
    if (isCapitalizedFalse(*node)) paths.insert(path);
  return paths;
}

// nlohmann keeps keys sorted, which makes the text canonical.
std::string specText(Json manifest, Json templates, const Version& version,
                     const VariablePaths& false_vars, const Manifest& parsed, Defaults defaults) {
  const std::optional<BackupSettings>& backup = parsed.backup;
  Json spec{{"format", 1},
            {"manifest", std::move(manifest)},
            {"templates", std::move(templates)},
            {"version", version.str()}};
  if (defaults != Defaults::kUpTo0_11) spec["defaults"] = defaults;
  if (!false_vars.empty()) spec[kFalseVarsKey] = false_vars;
  if (!parsed.team.empty()) spec["team"] = parsed.team;
  if (backup) {
    spec["backups"]["repository"] = backup->repository.url.text;
    for (const auto& [name, value] : backup->repository.env)
      spec["backups"]["env"][name] = value.text;
  }
  return dumpJson(spec);
}

std::string specText(const Spec& spec, Json manifest) {
  Json templates = Json::object();
  for (const auto& [name, content] : spec.templates) templates[name] = content.text;
  return specText(std::move(manifest), std::move(templates), spec.version,
                  falseVarsOf(spec.manifest, spec.templates), spec.manifest,
                  spec.manifest.defaults);
}

std::string specText(const Inventory& inventory, const Manifest& manifest, const Version& version,
                     Defaults defaults) {
  Json templates = Json::object();
  for (const ConfigFile& file : manifest.config) {
    const auto found = inventory.templates.find(file.template_name);
    if (found != inventory.templates.end()) templates[file.template_name] = found->second.text;
  }
  for (const HttpRoute& route : manifest.routes)
    if (const auto found = inventory.templates.find(route.page); found != inventory.templates.end())
      templates[route.page] = found->second.text;
  return specText(manifestOf(manifest), std::move(templates), version,
                  falseVarsOf(manifest, inventory.templates), manifest, defaults);
}

}  // namespace

std::string canonicalSpec(const Inventory& inventory, const Manifest& manifest,
                          const Version& version) {
  return specText(inventory, manifest, version, manifest.defaults);
}

bool isSpecOf(const Inventory& inventory, const Manifest& manifest, const Version& version,
              const std::string& digest) {
  return std::ranges::any_of(
      std::array{Defaults::kCurrent, Defaults::kBeforeSandbox, Defaults::kOf0_12,
                 Defaults::kUpTo0_11},
      [&](Defaults one) {
        return sha256Hex(specText(inventory, manifest, version, one)) == digest;
      });
}

std::optional<Spec> specWithOldDefaults(const Inventory& inventory, const Manifest& manifest,
                                        const Version& version, const std::string& digest) {
  for (const Defaults defaults :
       {Defaults::kBeforeSandbox, Defaults::kOf0_12, Defaults::kUpTo0_11}) {
    const std::string text = specText(inventory, manifest, version, defaults);
    if (sha256Hex(text) != digest) continue;
    if (Result<Spec> spec = parseSpec(text)) return std::move(*spec);
  }
  return std::nullopt;
}

bool hasSameKeys(Spec a, const Spec& b) {
  a.manifest.defaults = b.manifest.defaults;
  return specDigest(a) == specDigest(b);
}

std::string specDigest(const Spec& spec) {
  return sha256Hex(specText(spec, manifestOf(spec.manifest)));
}

Result<Spec> withManifest(const Spec& spec, const Json& manifest) {
  return parseSpec(specText(spec, manifest));
}

std::string specDigest(const Inventory& inventory, const Manifest& manifest,
                       const Version& version) {
  return sha256Hex(canonicalSpec(inventory, manifest, version));
}

Result<Spec> parseSpec(std::string_view text) {
  CCTL_TRY(const Json json, parseJson(text));
  if (!json.is_object() || json.value("format", Json()) != 1)
    return fail(Code::kCorrupt, "spec: not of format 1; a newer clusterctl may have written it");
  const Json manifest = json.value("manifest", Json()), version = json.value("version", Json()),
             templates = json.value("templates", Json());
  if (!manifest.is_object() || !version.is_string() || !templates.is_object())
    return fail(Code::kCorrupt, "spec: manifest, templates or version is missing");
  const Json defaults = json.value("defaults", Json(Defaults::kUpTo0_11));
  if (!defaults.is_number_integer() || defaults < Defaults::kUpTo0_11 || defaults > Defaults::kCurrent)
    return fail(Code::kCorrupt, "spec: unknown defaults; a newer clusterctl may have written it");
  Spec spec;
  CCTL_TRY(spec.version, parseVersion(version.get<std::string>()));
  CCTL_TRY(spec.manifest, parseManifest(manifest, readFalseVars(json), defaults.get<Defaults>()));
  if (const Json team = json.value("team", Json()); team.is_string()) spec.manifest.team = team;
  if (spec.manifest.backup) {
    CCTL_TRY(spec.manifest.backup->repository, parseRepository(json.value("backups", Json())));
  }
  for (const auto& [name, content] : templates.items()) {
    if (!content.is_string()) return fail(Code::kCorrupt, "spec: template {} is not text", name);
    spec.templates[name] = {name, content.get<std::string>(), {"templates/" + name, 0, 0}};
  }
  applyDefaultReactions(spec.manifest, spec.templates);
  return spec;
}

std::string manifestDigest(const Inventory& inventory, const ServiceName& name) {
  Sha256 digest;
  for (const ServiceName& process : inventory.processesOf(name))
    digest.update(sha256Hex(specText(inventory, inventory.services.at(process),
                                     Version(kSystemVersion), Defaults::kUpTo0_11)));
  return digest.hex();
}

}  // namespace cctl
