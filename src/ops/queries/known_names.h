// The names as hosts know them: for whoever asks without a quorum.
#pragma once

#include "model/core/endpoint.h"
#include "ops/core/operation.h"
#include "protocol/names.h"

namespace cctl::ops {

// Revision 0: the host has not heard of the service.
[[nodiscard]] Result<ServiceEndpoints> endpointsIn(const Result<protocol::NamesReply>& names,
                                                   const ServiceName& service);

// The newest of what these hosts know of a service. Once most of them have answered the others are
// waited for as long again; those that cannot be reached are passed over. kUnreachable: none
// answers. Revision 0: none has heard of it.
[[nodiscard]] Result<ServiceEndpoints> knownEndpoints(Operation& operation,
                                                      const ServiceName& service,
                                                      const std::vector<HostName>& hosts);

}  // namespace cctl::ops
