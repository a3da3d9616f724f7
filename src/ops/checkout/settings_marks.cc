#include "ops/checkout/settings_marks.h"

#include <algorithm>

#include "model/config/spec.h"
#include "ops/state/open_change.h"

namespace cctl::ops {
namespace {

using SpecVersions = std::map<std::string, std::string>;

// The specs that a rollback has left, and that no mark records yet, because that rollback is still
// open or an older build has made it.
SpecVersions unmarkedRollback(const Desired& desired) {
  if (openKindOf(desired) == OpenKind::kRollback) return {{desired.spec_digest, desired.version}};
  const std::optional<ChangeMark>& last = desired.changes.last;
  if (!last || !last->isRollback() || desired.settings.rolled_back.contains(last->replaced))
    return {};
  const auto left = std::ranges::find(desired.good, last->replaced, &GoodSpec::spec);
  return {{last->replaced, left != desired.good.end() ? left->version : desired.version}};
}

SettingsMark markOfRollbackTo(const std::string& target, const SpecVersions& left,
                              const std::string& sending) {
  SettingsMark mark{sending, left};
  for (const auto& [spec, version] : left)
    if (version != target) mark.with_version.insert(spec);
  return mark;
}

}  // namespace

bool hasSettingsOf(const Inventory& inventory, const Manifest& manifest,
                   const RolloutTarget& spec) {
  return isSpecOf(inventory, manifest, Version(spec.version), spec.spec);
}

RolloutTarget decidedSpec(const Desired& desired) {
  const OpenChange open = openChangeOf(desired);
  if (open.kind == OpenKind::kRollback) return {open.version.str(), open.spec};
  return {desired.version, desired.spec_digest};
}

SettingsMark markAfterRollout(const Inventory& inventory, const Manifest& manifest,
                              const Version& version, const Desired& desired,
                              const std::string& sending, bool is_rollback) {
  const OpenChange open = openChangeOf(desired);
  SpecVersions left{{desired.spec_digest, desired.version}, {open.spec, open.version.str()}};
  std::erase_if(left, [&](const auto& one) {
    return one.first.empty() || hasSettingsOf(inventory, manifest, {one.second, one.first});
  });
  if (left.empty()) return desired.settings;
  if (!is_rollback) return {sending};
  SettingsMark mark = markOfRollbackTo(version.str(), left, sending);
  for (const auto& one : desired.settings.rolled_back)
    if (mark.rolled_back.size() < kMostGood && mark.rolled_back.insert(one).second &&
        desired.settings.with_version.contains(one.first))
      mark.with_version.insert(one.first);
  return mark;
}

bool wasLeftWithVersion(const Inventory& inventory, const Manifest& manifest,
                        const SettingsMark& mark) {
  std::set<std::string> own;
  for (const auto& [spec, version] : mark.rolled_back)
    if (hasSettingsOf(inventory, manifest, {version, spec})) own.insert(spec);
  return !own.empty() && std::ranges::includes(mark.with_version, own);
}

std::optional<SettingsMark> findOverruling(const Inventory& inventory, const Manifest& manifest,
                                           const Desired& desired, const std::string& sending) {
  const auto is_own = [&](const auto& one) {
    return hasSettingsOf(inventory, manifest, {one.second, one.first});
  };
  if (const SpecVersions left = unmarkedRollback(desired); std::ranges::any_of(left, is_own))
    return markOfRollbackTo(decidedSpec(desired).version, left, sending);
  // A master that runs in the foreground gets no files from commands, so only the content of its
  // manifest shows whether that is older.
  const bool is_older = inventory.bundle.empty()
                            ? std::ranges::any_of(desired.settings.rolled_back, is_own)
                            : desired.settings.sending == sending;
  return is_older ? std::optional(desired.settings) : std::nullopt;
}

}  // namespace cctl::ops
