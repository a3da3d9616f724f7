// Finds the logs that `logs` reads.
#pragma once

#include <optional>

#include "model/place/placement.h"
#include "ops/core/operation.h"

namespace cctl::ops {

struct LogQuery {
  std::optional<Target> target{};  // at least one of these two
  std::optional<HostName> host{};
  bool is_search = false;  // by time or text, so that the past matters
  WallTime since{};
  bool is_masked = false;  // skips the logs whose secrets their hosts no longer know, and warns
};

struct LogSources {
  Placement current{};
  // Of instances that have moved or were removed. Only for a search, or if there is no other log.
  Placement former{};
  Placement unmaskable{};
  HostErrors unsearched{};  // may have more of those
};

// kNotFound if there is no log.
[[nodiscard]] Result<LogSources> findLogs(Operation& operation, const LogQuery& query);

}  // namespace cctl::ops
