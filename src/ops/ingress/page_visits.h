// The last step of a deploy: asks a proxy for the pages whose URLs the deploy prints.
#pragma once

#include "ops/core/operation.h"
#include "ops/ingress/ingress_record.h"

namespace cctl::ops {

// Returns the URLs of the service's routes, and reports the answer to each as an event. That takes
// one round trip, and another for the log after a server error.
std::vector<std::string> visitPages(Operation& operation, const IngressRecord& record,
                                    const ServiceName& service);

}  // namespace cctl::ops
