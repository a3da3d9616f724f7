#include "model/parse/check_templates.h"

#include <algorithm>

#include "model/core/node_set.h"
#include "model/place/placement.h"
#include "model/render/render.h"

namespace cctl {
namespace {

template <typename Item>
using ByShape = std::map<std::string, std::vector<Item>>;

ByShape<InstanceId> instancesByShape(const Inventory& inventory, const Manifest& manifest) {
  const int count = manifest.vars_for.empty() ? 1 : std::max(instanceCount(inventory, manifest), 1);
  std::map<int, std::string> of_index;
  for (const SelectedVars& entry : manifest.vars_for)
    for (const int index : entry.instances) of_index[index] += "|" + shapeOf(entry.vars);
  ByShape<InstanceId> shapes;
  for (int index = 0; index < count; ++index)
    shapes[of_index[index]].push_back({manifest.service, index});
  return shapes;
}

template <typename Item>
size_t countItems(const ByShape<Item>& shapes) {
  size_t count = 0;
  for (const auto& [shape, items] : shapes) count += items.size();
  return count;
}

std::vector<Problem> findNameProblems(const RenderInput& input) {
  Problems problems;
  const TemplateContext scope = buildScope(input);
  for (const TemplateText& text : templateTexts(*input.manifest, input.inventory->templates))
    checkTemplate(text.text, text.where, scope, problems);
  return problems.sorted();
}

// A problem of a template, and where it shows.
struct NameFailure {
  std::string hint;
  std::set<HostName> hosts;
  std::set<InstanceId> instances;
};

// One host of each shape, and one instance for each host and entry with a doubtful value.
std::set<std::pair<HostName, int>> samplesForSections(const Manifest& manifest,
                                                      HostShapes& shapes) {
  std::set<std::pair<HostName, int>> samples;
  const auto sorted = shapes.ofEligibleHosts(manifest);
  for (const HostName& name : sorted->section_samples) samples.emplace(name, 0);
  if (samples.empty()) return samples;
  const HostName any_host = samples.begin()->first;
  for (const SelectedVars& entry : manifest.vars_for)
    if (anyLooksFalse(entry.vars))
      samples.emplace(entry.hosts.empty() ? any_host : entry.hosts.begin()->first,
                      entry.instances.empty() ? 0 : *entry.instances.begin());
  return samples;
}

}  // namespace

// Without a host to run on, which is reported elsewhere, it reports what fails on every host.
void checkTemplateNames(const Inventory& inventory, const Manifest& manifest, HostShapes& shapes,
                        Problems& problems) {
  auto sorted = shapes.ofEligibleHosts(manifest);
  const bool is_placed = !sorted->hosts.empty();
  if (!is_placed) sorted = shapes.ofAllHosts(manifest);
  const ByShape<HostName>& hosts = sorted->hosts;
  const ByShape<InstanceId> instances = instancesByShape(inventory, manifest);

  std::map<std::pair<Location, std::string>, NameFailure> failures;
  RenderInput input = sampleInput(inventory, manifest);
  for (const auto& [host_shape, same_hosts] : hosts) {
    for (const auto& [instance_shape, same_instances] : instances) {
      input.host = same_hosts.front();
      input.index = same_instances.front().index;
      for (const Problem& problem : findNameProblems(input)) {
        NameFailure& failure = failures[{problem.where, problem.message}];
        failure.hint = problem.hint;
        failure.hosts.insert(same_hosts.begin(), same_hosts.end());
        failure.instances.insert(same_instances.begin(), same_instances.end());
      }
    }
  }
  for (const auto& [what, failure] : failures) {
    const bool on_all_hosts = failure.hosts.size() == countItems(hosts);
    std::string message = what.second;
    if (failure.instances.size() < countItems(instances))
      message += " for " + foldNames(failure.instances);
    if (!on_all_hosts) message += " on " + foldNames(failure.hosts);
    if (on_all_hosts || is_placed) problems.add(what.first, message, failure.hint);
  }
}

void checkSectionValues(const Inventory& inventory, const Manifest& manifest, HostShapes& shapes,
                        Problems& warnings) {
  std::set<const Node*> reported;
  RenderInput input = sampleInput(inventory, manifest);
  for (const auto& [host, index] : samplesForSections(manifest, shapes)) {
    input.host = host;
    input.index = index;
    for (const auto& [path, node] : sectionVariables(input))
      if (looksFalse(*node) && reported.insert(node).second)
        warnings.add(node->where(),
                     fmt::format("vars.{} decides a template section, where {} counts as true",
                                 path, node->text()),
                     "write false to hide the section, or quote the value to keep it");
  }
}

}  // namespace cctl
