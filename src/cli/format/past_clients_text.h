// The recorded clients of a service, for `clients --since` and `retire`.
#pragma once

#include "base/json.h"
#include "cli/terminal/terminal.h"
#include "ops/queries/past_clients.h"

namespace cctl::cli {

std::string pastClientsText(const ServiceName& service, const ops::PastClients& past,
                            const Painter& painter);
Json pastClientsJson(const ops::PastClients& past);

}  // namespace cctl::cli
