// The checks on where the settings and the release of a rollout come from.
#pragma once

#include "ops/change/decide_input.h"

namespace cctl::ops {

void colleaguesChangesStay(Check& c);
void onlyVersionChanges(Check& c);
void procfileEditsTakeEffect(Check& c);
void buildFitsCluster(Check& c);
void maintenanceIsUndisturbed(Check& c);
void keptSettingsAddNoPrivilege(Check& c);
void releaseIsNewer(Check& c);
void imageIsCurrent(Check& c);

}  // namespace cctl::ops
