// The rules of a frontend that choose a request's route and count it. Pure.
#pragma once

#include <string>
#include <vector>

#include "protocol/ingress.h"

namespace cctl::shim {

// The body of an ACL that compares txn.host with a route's host. A wildcard matches one label.
std::string hostMatcher(const std::string& host);

// They need the variable txn.host, and set txn.route to BACKEND/KEY.
std::string routeChoiceRules(std::vector<protocol::IngressRoute> routes);
// The same, and they count the request. `once_chosen` are rules that apply before that.
std::string routingRules(std::vector<protocol::IngressRoute> routes,
                         const std::string& once_chosen = "");

inline constexpr char kUseRoute[] =
    "  use_backend %[var(txn.route),field(1,/)]\n  default_backend no-route\n";

// The sections that those rules refer to.
inline constexpr char kRoutingSections[] = R"(
backend no-route
  http-request return status 404 content-type text/plain string "no route for this host and path\n"

backend traffic
  stick-table type string size 10k store http_req_cnt,gpc0,gpc1,gpt0

backend unavailable
  stick-table type string len 64 size 10k expire 10m store gpc0

backend streams
  stick-table type string len 200 size 10k expire 1m store conn_cur
)";

}  // namespace cctl::shim
