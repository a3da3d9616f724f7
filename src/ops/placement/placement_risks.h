// Asks the hosts what a new placement would do to the instances that run now.
#pragma once

#include "ops/core/operation.h"
#include "ops/data/file_survey.h"
#include "ops/plan/intent.h"

namespace cctl::ops {

// Names some files of a routed service's only instance, if the plan adds instances that would lack
// them. Visitors would then see different data.
std::string findSplitFiles(FileSurvey& survey, const Planned& planned);

// The hosts of its instances that have left the inventory, and may still run them.
std::set<HostName> findUnlistedHosts(Operation& operation, const Planned& planned);

// Names files that this instance of a service that is not stateful would leave behind in a move.
std::string nameLeavingFiles(FileSurvey& survey, const Manifest& manifest, const Placed& from,
                             const std::vector<ObservedInstance>& observed);
// The same for each move of the plan.
std::map<InstanceId, std::string> findLeavingFiles(FileSurvey& survey, const Planned& planned);

// Sets ObservedInstance::has_lasting_files where the old and the new process would overlap.
// Describes one such file, or returns "". If there is one, plan again.
std::string markLastingFiles(Operation& operation, Planned& planned);

}  // namespace cctl::ops
