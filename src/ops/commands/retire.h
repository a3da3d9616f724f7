// `retire SERVICE`: takes a service off every host and out of the registry; its history stays.
#pragma once

#include "ops/change/request.h"
#include "ops/plan/intent.h"
#include "ops/queries/clients.h"
#include "ops/queries/past_clients.h"

namespace cctl::ops {

// What would go, and what stands in the way of it.
struct RetireView {
  std::string version;                  // empty: never deployed to the end
  Placement placement;                  // as far as the registry knows
  size_t endpoints = 0;                 // published now
  bool retired = false;                 // an earlier `retire` came to its end
  std::vector<ServiceName> dependants;  // that declare it in depends_on
  ClientsOutcome clients;
  std::vector<std::string> busy_routes{};
  PastClients past{};                         // of the last 30 days
  std::vector<HttpRoute> borrowing_routes{};  // see routesBorrowingFrom()
  std::vector<ServiceName> guests{};  // that are deployed with its data

  bool exists() const { return !placement.empty() || endpoints != 0 || !version.empty(); }
};

// Changes nothing. The service may be gone from the inventory already.
[[nodiscard]] Result<RetireView> examineRetire(Operation& operation, const ServiceName& service);

struct RetireRequest : ChangeOptions {
  ServiceName service{};
};

struct RetireOutcome : ChangeOutcome {
  std::vector<Placed> removed;  // by this run
  HostErrors failed;            // hosts that did not do it
};

// Withdraws the endpoints and reconfigures dependent services; drains; removes the instances from
// every host; deletes `desired/S` and `endpoints/S`. Each step can be done again: after a kill at
// any moment the same command finishes it. What is left on hosts that were out of reach stays in
// `desired/S`, for the next run.
[[nodiscard]] Result<RetireOutcome> retire(Operation& operation, const RetireRequest& request);

}  // namespace cctl::ops
