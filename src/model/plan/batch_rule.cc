#include "model/plan/batch_rule.h"

#include <algorithm>

#include "base/text.h"
#include "model/config/defaults.h"
#include "model/config/lasting_files.h"
#include "model/config/unset_keys.h"
#include "model/parse/schema.h"
#include "model/render/render.h"

namespace cctl {

Result<Batch> parseBatch(std::string_view text) {
  const bool percent = !text.empty() && text.back() == '%';
  if (percent) text.remove_suffix(1);
  const auto value = parseInteger(text);
  if (!value || *value < 1 || *value > (percent ? 100 : 10'000))
    return fail(Code::kBadInput,
                "\"{}\" is neither a number of instances nor a percentage; write like 2 or 25%",
                printable(text));
  return Batch{static_cast<int>(*value), percent};
}

bool mayGrowBatches(const Manifest& manifest, const std::map<std::string, Template>& templates) {
  const auto names_instances = [](const SelectedVars& one) { return !one.instances.empty(); };
  return !setsKey(manifest, "upgrade.batch") && !manifest.stateful && !manifest.isGuest() &&
         !manifest.isReplicaSet() && !isBuiltIn(manifest.service) &&
         lastingPathsOf(manifest).empty() &&
         std::ranges::none_of(manifest.vars_for, names_instances) &&
         !usesPeers(manifest, templates);
}

size_t BatchRule::sizeFor(const Manifest& manifest, size_t instances, UpgradeOrder order) const {
  const Batch grown{order == UpgradeOrder::kStartFirst ? 25 : 10, true};
  const Batch batch = given.value_or(grows ? grown : manifest.upgrade.batch);
  return static_cast<size_t>(batch.of(static_cast<int>(instances)));
}

std::map<HostName, size_t> BatchRule::mostByHost(const Placement& placement) const {
  std::map<HostName, size_t> most;
  if (!beginsWithOne()) return most;
  for (const Placed& one : placement) ++most[one.host];
  for (auto& [host, count] : most) count = std::max<size_t>(count / 4, 1);
  return most;
}

}  // namespace cctl
