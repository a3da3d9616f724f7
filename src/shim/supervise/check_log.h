// Notes the connections of this process's health checks, so that `clients --for` can tell them from
// those of clients. It notes nothing unless somebody has just asked.
#pragma once

#include <deque>
#include <vector>

#include "base/clock.h"
#include "protocol/client_traces.h"

namespace cctl::shim {

class CheckLog {
 public:
  static constexpr Millis kKeptFor{60'000};

  // `socket` has just connected.
  void note(int socket, SteadyTime now);
  // The recent checks. It goes on noting for kKeptFor.
  std::vector<protocol::ConnectionEnds> read(SteadyTime now);

 private:
  struct Check {
    SteadyTime at;
    protocol::ConnectionEnds ends;
  };
  void expire(SteadyTime now);

  SteadyTime notes_until_{};
  std::deque<Check> checks_;
};

// Of the thread that runs the event loop.
CheckLog& checkLog();

}  // namespace cctl::shim
