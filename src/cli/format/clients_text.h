// The present clients of a service, for `clients`, `retire`, `plan` and `apply`.
#pragma once

#include "ops/queries/clients.h"

namespace cctl::cli {

// "web/0 (server, pid 7) on host1", or "a client at 10.0.0.7"
std::string clientName(const ops::Client& client);
std::string watchersText(const std::vector<ops::Watcher>& watchers, std::string_view indent);
// An indented line for each connected process and each client of the naming socket.
std::string presentClientsText(const ops::ClientsOutcome& found);

}  // namespace cctl::cli
