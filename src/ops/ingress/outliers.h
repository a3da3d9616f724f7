// Finds the instances that fail or hang while their peers answer. Pure.
#pragma once

#include "ops/ingress/ingress_report.h"

namespace cctl::ops {

// Whether a request has failed in the last 30 seconds.
bool hasFreshErrors(const protocol::RecentAnswers& recent);

std::vector<Outlier> findOutliers(const std::vector<protocol::ServerTraffic>& servers);

}  // namespace cctl::ops
