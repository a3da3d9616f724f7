#include "shim/records/recent_lookups.h"

#include <doctest/doctest.h>
#include <unistd.h>

#include "shim/os/proc.h"

namespace cctl::shim {

TEST_CASE("a lookup counts for 15 seconds, and only while its process runs") {
  const SteadyTime start;
  const int self = ::getpid();
  const uint64_t ticks = readProcStat(self)->start_ticks;
  RecentLookups lookups;
  lookups.add("rates", {.pid = self, .start_ticks = ticks}, start);
  CHECK(lookups.clientsOf("rates", start + Millis(15'000)).pids == std::set{self});
  CHECK(lookups.clientsOf("rates", start + Millis(15'001)).pids.empty());
  CHECK(lookups.clientsOf("other", start).pids.empty());

  // The PID belongs to another process now.
  lookups.add("ended", {.pid = self, .start_ticks = ticks + 1, .session = self}, start);
  CHECK(lookups.clientsOf("ended", start).pids.empty());
  CHECK(lookups.clientsOf("ended", start).session_leaders == std::set{self});
  lookups.add("older", {.pid = self, .start_ticks = ticks - 1, .session = self}, start);
  CHECK(lookups.clientsOf("older", start).session_leaders.empty());
}

}  // namespace cctl::shim
