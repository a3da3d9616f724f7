// The manifest keys that say what kind of workload a service is and which commands run around it.
#pragma once

#include "model/config/manifest.h"
#include "model/parse/schema.h"

namespace cctl {

// Reads release, workdir, shared, capabilities, tags, hooks, check, reload, schedule, failover and
// stateful, and checks them against the other keys, which `manifest` must hold already.
void readWorkload(MapReader& map, Manifest& manifest);

// "CRON" or {cron: "CRON", timezone: NAME, timeout: DURATION}
JobSchedule readSchedule(const Node& node, const std::string& what, Problems& problems);

}  // namespace cctl
