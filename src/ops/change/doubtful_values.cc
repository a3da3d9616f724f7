#include "ops/change/doubtful_values.h"

#include <algorithm>
#include <nlohmann/json.hpp>

#include "model/config/spec.h"
#include "model/parse/host_shapes.h"
#include "model/render/render.h"
#include "model/render/shell_variables.h"
#include "ops/artifacts/specs.h"
#include "ops/core/probe.h"

namespace cctl::ops {
namespace {

// An empty spec before the first deploy.
Result<Spec> fetchDeployedSpec(Operation& operation, const Snapshot& snapshot) {
  if (snapshot.desired.spec_digest.empty()) return Spec();
  return fetchSpec(operation, snapshot.service, snapshot.desired.spec_digest,
                   hostsToAsk(operation.inventory(), snapshot.desired));
}

Result<void> checkShellVariables(Operation& operation, const Planned& planned) {
  for (const auto& [key, value] : planned.intent.manifest().env)
    for (const auto& [name, has_default] : shellVariablesIn(value.text)) {
      if (has_default) continue;
      CCTL_TRY(const Spec deployed, fetchDeployedSpec(operation, planned.snapshot));
      if (std::ranges::any_of(deployed.manifest.env, [&](const auto& one) {
            return one.first == key && one.second.text == value.text;
          }))
        break;
      return fail(Code::kBadInput,
                  "{0}: nothing was changed: nothing expands ${{{2}}} in env.{1} ({3}). To pass a "
                  "value of your environment, define `secrets: {{NAME: {{env: {2}}}}}`, and write "
                  "\"{{{{secret.NAME}}}}\". If the program expands it, write \"{4}\"",
                  planned.intent.service(), key, name, value.where.text(),
                  withLiteralShellVariables("${" + name + "}"));
    }
  return {};
}

std::vector<SectionVariable> sectionsOf(const Inventory& inventory, const Manifest& manifest,
                                        const std::map<std::string, Template>& templates,
                                        const Placed& where) {
  RenderInput input = sampleInput(inventory, manifest, where.instance.index);
  input.host = where.host;
  input.templates = &templates;
  return sectionVariables(input);
}

// Whether the deployed templates open that section, by the same word.
Result<bool> isSectionDeployed(Operation& operation, const Planned& planned, const Placed& where,
                               const SectionVariable& variable) {
  const Snapshot& snapshot = planned.snapshot;
  if (snapshot.desired.spec_digest.empty()) return false;
  CCTL_TRY(const Spec deployed, fetchDeployedSpec(operation, snapshot));
  const std::string& word = variable.node->text();
  if (std::ranges::none_of(
          sectionsOf(*planned.intent.setting.inventory, deployed.manifest, deployed.templates,
                     where),
          [&](const auto& one) { return one.path == variable.path && one.node->text() == word; }))
    return false;
  // The variables of cluster.yaml are in no spec, but each generation has those that it uses.
  const protocol::InstanceStatus* status = snapshot.current(where.host, where.instance.index);
  if (status == nullptr || deployed.manifest.source.find("vars_for") != nullptr) return true;
  CCTL_TRY(const auto running, generationOn(operation, where, status->generation));
  std::string pointer = "/vars/" + variable.path;
  std::ranges::replace(pointer, '.', '/');
  const Json facts = Json::parse(running.facts, nullptr, false);
  return !facts.is_object() || facts.value(Json::json_pointer(pointer), Json(word)) == word;
}

Result<void> checkSections(Operation& operation, const Planned& planned) {
  const Inventory& inventory = *planned.intent.setting.inventory;
  const Manifest& manifest = planned.intent.manifest();
  if (inventory.warnings.empty()) return {};  // `validate` warns of each such value
  std::set<const Node*> checked;
  for (const Placed& where : planned.intent.reachable())
    for (const SectionVariable& one : sectionsOf(inventory, manifest, inventory.templates, where)) {
      if (!looksFalse(*one.node) || one.node->text() == "0" || !checked.insert(one.node).second)
        continue;
      CCTL_TRY(const bool is_deployed, isSectionDeployed(operation, planned, where, one));
      if (!is_deployed)
        return fail(
            Code::kBadInput,
            "{0}: nothing was changed: vars.{1} decides a template section, where {2} counts "
            "as true ({3}). Write false to hide the section, or \"{2}\" in quotes to show it",
            manifest.service, one.path, one.node->text(), one.node->where().text());
    }
  return {};
}

}  // namespace

Result<void> checkDoubtfulValues(Operation& operation, const Planned& planned) {
  CCTL_CHECK(checkShellVariables(operation, planned));
  return checkSections(operation, planned);
}

}  // namespace cctl::ops
