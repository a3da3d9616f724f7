// How two specs of a service differ. The texts for users have no value, because values can be
// secrets.
#pragma once

#include "model/config/spec.h"

namespace cctl {

// Such as "run", "env.MODE" and "template app.conf". The last of many is "N more".
std::vector<std::string> differingSettings(const Spec& a, const Spec& b);

// The same by top-level key, such as "`env` is removed". Only `place` shows its old value.
std::vector<std::string> describeSettingChanges(const Spec& before, const Spec& after);

// The value that `after` has for each setting that differs, by name. It is empty for one that
// `after` lacks. Never show these values.
using SettingValues = std::map<std::string, std::string>;
SettingValues editedSettings(const Spec& before, const Spec& after);

}  // namespace cctl
