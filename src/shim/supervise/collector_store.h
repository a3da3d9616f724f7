// Finds the core of one process in the store of systemd-coredump or apport.
//
// Only root writes to those directories, so a file's name is a fact. A PID is used again, so a core
// must also match the process's boot, user and lifetime.
#pragma once

#include <sys/types.h>

#include <optional>
#include <string>
#include <string_view>

#include "base/clock.h"

namespace cctl::shim {

enum class Collector { kSystemd, kApport };

// The collector to which this core_pattern gives cores, if it is one of the two.
std::optional<Collector> collectorOfPattern(std::string_view pattern);
const char* collectorName(Collector collector);

struct WantedCore {
  int pid = 0;
  uid_t uid = 0;             // 0: any, because a service that runs as root may become any user
  uint64_t start_ticks = 0;  // 0: unknown
  WallTime started{};
  WallTime ended{};
  std::string boot{};           // the ID of the current boot
  bool is_of_this_boot = true;  // the ID of an earlier boot is unknown
};

struct StoredCore {
  std::string path{};
  std::string compression{};  // the file's suffix, such as "zst"; empty: none
  WallTime at{};
};

// `written` is the file's time. The result has no path. Pure.
std::optional<StoredCore> matchStoredCore(Collector collector, std::string_view name,
                                          WallTime written, const WantedCore& wanted);

// Searches both stores, because core_pattern may name a wrapper of either collector.
std::optional<StoredCore> findStoredCore(const WantedCore& wanted);

}  // namespace cctl::shim
