// Asks the hosts what a new placement would do to the instances that run now.
#pragma once

#include "ops/core/operation.h"
#include "ops/data/file_survey.h"
#include "ops/plan/intent.h"

namespace cctl::ops {

// Names files of the only instance behind a route, if it would share its visitors with empty ones.
std::string findSplitFiles(FileSurvey& survey, const Planned& planned);

// The hosts of its instances that have left the inventory, and may still run them.
std::set<HostName> findUnlistedHosts(Operation& operation, const Planned& planned);

// Names `shared` files of each instance that would move without them, because it is not stateful.
std::map<InstanceId, std::string> findLeavingFiles(FileSurvey& survey, const Planned& planned);

}  // namespace cctl::ops
