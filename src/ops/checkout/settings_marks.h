// Decides whether a master's manifest is older than the deployed settings. Pure.
#pragma once

#include "model/config/inventory.h"
#include "ops/state/records.h"

namespace cctl::ops {

// The spec whose settings an operator has last asked for. An open rollback counts.
RolloutTarget decidedSpec(const Desired& desired);

// The mark that a rollout of this manifest leaves. `sending` is the present sendingMark().
SettingsMark markAfterRollout(const Inventory& inventory, const Manifest& manifest,
                              const Version& version, const Desired& desired,
                              const std::string& sending, bool is_rollback);

// Decides whether the deployed settings overrule the master's manifest. If they do, it returns the
// mark that says so.
std::optional<SettingsMark> findOverruling(const Inventory& inventory, const Manifest& manifest,
                                           const Desired& desired, const std::string& sending);

// Whether the manifest was only ever rolled back together with a version. Nothing then shows that
// its settings were at fault, and the next version may need them.
bool wasLeftWithVersion(const Inventory& inventory, const Manifest& manifest,
                        const SettingsMark& mark);

// Whether the manifest gives this spec, apart from the version.
bool hasSettingsOf(const Inventory& inventory, const Manifest& manifest, const RolloutTarget& spec);

}  // namespace cctl::ops
