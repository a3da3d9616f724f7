#include "ops/rendering/deployed_keys.h"

#include <algorithm>

#include "model/config/spec_difference.h"
#include "model/core/utf8.h"
#include "ops/artifacts/specs.h"
#include "ops/checkout/outdated.h"
#include "ops/state/open_change.h"

namespace cctl::ops {
namespace {

struct KeyComparison {
  bool knows_change = false;
  bool keeps_all = true;
  std::vector<std::string> set_back{};

  ChangedKeys summary() const {
    if (!set_back.empty()) return ChangedKeys::kSetBack;
    return knows_change && keeps_all ? ChangedKeys::kKept : ChangedKeys::kUnknown;
  }
};

SettingValues editedKeys(const Spec& before, const Spec& after) {
  SettingValues edits = editedSettings(before, after);
  std::erase_if(edits, [](const auto& one) { return one.first.starts_with("template "); });
  return edits;
}

// During an open change or after a rollback, the deployed spec is not the last one that was sent.
Result<void> compareKeys(Operation& operation, const Inventory& inventory,
                         const ServiceName& process, KeyComparison& found) {
  CCTL_TRY(const Desired desired, readDesired(operation.registers, process));
  if (desired.spec_digest.empty()) return {};
  if (!desired.rolling_to.empty() || (desired.changes.last && desired.changes.last->isRollback())) {
    found.keeps_all = false;
    return {};
  }
  const std::vector<HostName> hosts = hostsToAsk(operation.inventory(), desired);
  CCTL_TRY(const Spec deployed, fetchSpec(operation, process, desired.spec_digest, hosts));
  CCTL_TRY(const Spec own,
           parseSpec(canonicalSpec(inventory, inventory.services.at(process), deployed.version)));
  const SettingValues own_edits = editedKeys(deployed, own);
  bool is_last_change = true;
  for (const GoodSpec& good : desired.good) {
    if (good.spec == desired.spec_digest) continue;
    CCTL_TRY(const Spec earlier, fetchSpec(operation, process, good.spec, hosts));
    const SettingValues replaced = editedKeys(deployed, earlier);
    if (replaced.empty()) continue;  // only the version has changed
    found.knows_change = true;
    for (const auto& [key, value] : replaced) {
      if (!own_edits.contains(key)) continue;
      const bool sets_back = own_edits.at(key) == value;
      if (is_last_change || sets_back) found.keeps_all = false;
      if (is_last_change && sets_back) found.set_back.push_back(printable(key));
    }
    is_last_change = false;
  }
  return {};
}

}  // namespace

Result<ChangesOfOthers> findUndoneChanges(Operation& operation, const Inventory& inventory,
                                          const ServiceName& service) {
  CCTL_TRY(ChangesOfOthers undone, findReplacedFiles(operation, inventory.services.at(service)));
  const ServiceName application = inventory.applicationOf(service);
  const std::string file = manifestFileOf(application);
  CCTL_TRY(const std::optional<UnprovenEdit> edit, findUnprovenEdit(operation, file));
  if (!edit || (edit->has_history && !undone.contains(file))) return undone;
  KeyComparison keys;
  for (const ServiceName& process : inventory.processesOf(application))
    if (!compareKeys(operation, inventory, process, keys)) return undone;
  const CheckoutFacts facts{.content = ContentAge::kNew,
                            .edits_other_base = [&] { return undone.contains(file); },
                            .has_full_history = edit->has_history,
                            .keys = keys.summary()};
  if (judgeCheckout(facts) == CheckoutVerdict::kApplies) {
    if (facts.keys == ChangedKeys::kKept) acceptEdit(operation, file, *edit);
    undone.erase(file);
  } else if (facts.keys == ChangedKeys::kSetBack && !edit->has_history) {
    undone[file] = fmt::format("{}: yours sets `{}` back; {}", edit->change,
                               fmt::join(keys.set_back, "`, `"), edit->advice);
  }
  return undone;
}

}  // namespace cctl::ops
