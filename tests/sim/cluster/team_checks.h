// Checks what operators who share the cluster rely on: waiting commands get a lock in the order of
// their arrival, an old checkout undoes nothing in passing, and a deploy's commit is on record.
#pragma once

#include <list>
#include <map>
#include <optional>
#include <string>

#include "base/temp_dir.h"
#include "cluster.h"
#include "command_line.h"
#include "sim/ops/process.h"

namespace cctl::opsim {

class TeamChecks {
 public:
  struct Member {
    CommandLine line;
    std::string commit;
    std::map<std::string, std::string> bundle;  // the masters' inventory at its start
    bool overlaps = false;
    std::optional<TempDir> store{};
    std::string last_write{};
    std::string queue{};  // the service that it waits for
    Millis arrived{0};
    Millis renewed{0};
  };
  using Handle = std::list<Member>::iterator;

  explicit TeamChecks(Cluster& cluster) : cluster_(cluster) {}

  // Gives a colleague an empty release store, and every command a commit.
  Handle begin(const CommandLine& line, Command& command, RunOptions& options);
  void beforeEffect(Member& member, Process& process, const Effect& effect);
  void end(Handle member, const Outcome& outcome);
  // The next command that polls a lock for which it has queued.
  void killWaiter() { kills_waiter_ = true; }

 private:
  void checkTurn(const Member& member, const std::string& service);

  Cluster& cluster_;
  std::list<Member> members_;
  int commits_ = 0;
  bool kills_waiter_ = false;
};

}  // namespace cctl::opsim
