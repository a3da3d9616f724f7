#include "ops/commands/rollback_kept.h"

#include <algorithm>

#include "model/config/spec_difference.h"
#include "ops/checkout/checkout.h"
#include "ops/state/open_change.h"

namespace cctl::ops {
namespace {

// When the first of the changes that the rollback undoes took place.
WallTime firstUndoneAt(const Desired& desired, const GoodSpec& target) {
  WallTime first = changeInEffect(desired).at;
  for (const GoodSpec& good : desired.good)
    if (good.at > target.at) first = std::min(first, good.at);
  return std::max(first, target.at);
}

// A rollout that changes only what a rollback keeps leaves the mark of the change before it.
bool keepsLastChange(const Desired& desired) {
  const auto& last = desired.changes.last;
  return !isOpen(desired) &&
         (desired.changes.has_newer_values || (last && last->spec != desired.spec_digest));
}

}  // namespace

void reportKept(Operation& operation, const Desired& desired, const GoodSpec& target,
                const Spec& recorded, const Spec& merged, std::vector<std::string>& kept) {
  const ServiceName& service = merged.manifest.service;
  std::vector<std::string> names = differingSettings(recorded, merged);
  std::vector<std::string> texts;
  if (!names.empty()) texts.push_back(fmt::format("the edit of {}", fmt::join(names, ", ")));
  for (auto& [name, text] : findChangedValues(operation, service, firstUndoneAt(desired, target))) {
    names.push_back(name);
    texts.push_back(std::move(text));
  }
  const bool is_last = keepsLastChange(desired);
  if (is_last && texts.empty() && desired.changes.has_newer_values) {
    names.emplace_back("vars");
    texts.emplace_back("newer variables and secrets");
  }
  for (const std::string& name : names)
    if (std::ranges::count(kept, name) == 0) kept.push_back(name);
  const ServiceName application = operation.inventory().applicationOf(service);
  for (const std::string& text : texts)
    operation.warnOnce(application.str(),
                       fmt::format("a rollback does not undo {}; if that is the fault, correct it, "
                                   "and run 'clusterctl apply {}'",
                                   text, application));
  if (is_last)
    operation.warnOnce(
        application.str(),
        "the last rollout changed only what a rollback keeps, so this undoes the change before it");
}

}  // namespace cctl::ops
