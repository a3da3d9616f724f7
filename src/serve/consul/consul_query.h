// The query parameters of Consul's read API.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>

#include "base/clock.h"

namespace cctl::serve {

struct ConsulQuery {
  std::string index;  // empty: do not block
  Millis wait = std::chrono::minutes(5);
  std::optional<Millis> max_stale;  // how old an answer without a quorum may be; nullopt: none
  std::string datacenter;
  bool passing = false;
  std::set<std::string> tags;  // in lower case
  std::map<std::string, std::string> node_meta;
};

// Of a request's target. kUsage for what Consul refuses, and for a filter expression.
[[nodiscard]] Result<ConsulQuery> parseConsulQuery(std::string_view target);

}  // namespace cctl::serve
