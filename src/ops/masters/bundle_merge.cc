#include "ops/masters/bundle_merge.h"

#include <algorithm>
#include <nlohmann/json.hpp>
#include "model/config/job_keys.h"
#include "model/config/pinned_inputs.h"
#include "model/parse/flatten.h"

namespace cctl::ops {
namespace {

std::set<ServiceName> manifestNames(const Inventory& inventory) {
  std::set<ServiceName> names;
  for (const auto& [service, manifest] : inventory.services)
    if (!inventory.isGenerated(service)) names.insert(inventory.applicationOf(service));
  return names;
}

Bundle mergeFiles(const Bundle& current, const BundleUpdate& update) {
  const auto stays = [&](const Bundle::value_type& one) {
    if (isServiceFile(one.first)) return !update.is_sent(one.first);
    return update.kept.contains(kClusterFile) ||
           (update.kept.contains(one.first) && current.contains(one.first));
  };
  Bundle merged = update.own;
  std::erase_if(merged, stays);
  std::ranges::copy_if(current, std::inserter(merged, merged.end()), stays);
  merged.erase(kBundledPins);
  return merged;
}

void setBundledPins(const std::map<ServiceName, PinnedInputs>& all, Bundle& bundle) {
  Json pinned;
  for (const auto& [name, pins] : all)
    for (const auto& [key, text] : pins) pinned[name.str()][key] = text ? Json(*text) : Json();
  bundle.erase(kBundledPins);
  if (!pinned.is_null()) bundle[kBundledPins] = dumpJson(pinned);
}

}  // namespace

Result<Bundle> mergeBundles(const Bundle& current, const BundleUpdate& update) {
  if (update.own == current) return current;
  Bundle merged = mergeFiles(current, update);
  // A newer build may have written it. The result is then valid only if that part is replaced.
  const Inventory before = inventoryOfBundle(current).value_or(Inventory());
  for (const ServiceName& name : manifestNames(before))
    for (const std::string& file : templatesOf(before, name))
      if (!update.is_sent(manifestFileOf(name)))
        merged.try_emplace("inventory/templates/" + file, before.templates.at(file).text);
  const Result<Inventory> shared = inventoryOfBundle(merged);
  if (!shared)
    return fail(Code::kRefused, "this command's files do not fit the others that they have: {}",
                shared.error().message);
  std::map<ServiceName, PinnedInputs> pinned;
  for (const ServiceName& name : manifestNames(*shared)) {
    const Inventory& source = update.is_sent(manifestFileOf(name)) ? update.checkout : before;
    if (source.hasService(name)) pinned[name] = findPins(source, *shared, name);
  }
  setBundledPins(pinned, merged);
  return merged;
}

Result<Bundle> withApplication(Bundle current, const Inventory& merged,
                               const ServiceName& application, const Grants& grants) {
  current[manifestFileOf(application)] = writeYaml(serviceFilesOf(merged, application).manifest);
  Result<Inventory> shared = inventoryOfBundle(current);
  // The reason may name the secrets of other services.
  if (!shared) return fail(Code::kRefused, "this job's files do not fit the others that they have");
  shared->pinned[application] = findPins(merged, *shared, application);
  shared->pinned[application].merge(pinGrants(merged, grants));
  setBundledPins(shared->pinned, current);
  return current;
}

std::vector<std::string> changesBetween(const Bundle& before, const Bundle& after) {
  Bundle changed;
  std::ranges::set_symmetric_difference(before, after, std::inserter(changed, changed.end()));
  std::vector<std::string> names;
  for (const auto& [name, text] : changed)
    if (const size_t slash = name.find('/'); slash != std::string::npos)
      names.push_back(name.substr(slash + 1));
  return names;
}

}  // namespace cctl::ops
