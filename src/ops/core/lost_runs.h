// What a job's new host is told about the runs on a host that no longer answers.
#pragma once

#include <map>
#include <vector>

#include "model/place/placement.h"
#include "protocol/instances.h"

namespace cctl::ops {

// What hosts have last reported of a job's shards, with an entry for each generation.
using JobReports = std::map<Placed, std::vector<protocol::JobStatus>>;

// The results of a shard that leaves its host at `now`. A run that was in progress counts as
// stopped, and one that has fallen due since the report as missed. Without a report, the last run
// is unknown. Each of these is a problem until a run succeeds.
protocol::JobStatus runsOnLostHost(const JobReports& reports, const Placed& shard, WallTime now);

}  // namespace cctl::ops
