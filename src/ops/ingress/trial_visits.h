// Requests that a rollout itself sends to an instance, as the ingress would for a visitor.
#pragma once

#include "ops/effects/execution.h"

namespace cctl::ops {

Running instanceAt(const Endpoint& endpoint);

// The status of a GET of each route's path, by the route's address. It is 0 without an answer.
using RouteStatuses = std::map<std::string, int>;
RouteStatuses visitRoutes(const Execution& run, const Running& instance);

// A route to which the new version answers with a 4xx, and the old one does not, or with another.
struct Rejection {
  std::string text{};     // empty: there is none
  bool is_fault = false;  // false: another 4xx has become 401 or 403, as when an API gains a login
};
// Pure. Compares the statuses of both versions. If several routes differ, it returns one that is a
// fault.
Rejection findRejection(const RouteStatuses& old, const RouteStatuses& fresh);

// A framework may redirect to HTTPS before any of the application's code runs. If the readiness
// check has passed with such an `answer`, this asks again with HTTPS and the site's name. It fails
// if a server error lasts for the start timeout, and warns if it learns nothing.
[[nodiscard]] Result<void> checkPastRedirect(const Execution& run, const Running& instance,
                                             const std::string& answer);

}  // namespace cctl::ops
