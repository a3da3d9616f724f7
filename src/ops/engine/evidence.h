// What a roll-out that is about to be put back leaves for whoever has to find out why.
//
//   DIR/SERVICE-VERSION-TIME/summary.txt      what was wanted, by whom, and why it failed
//                           /timeline.jsonl   what was done when: {"at","kind","subject","text"}
//                           /failures.json    problem, health answer and exit of each instance
//                           /HOST-S-I/        status.json, output.log, events.jsonl, config.diff
//
// Directories are 0700 and files 0600: what a service writes may hold secrets. Those that the
// inventory names are masked.
#pragma once

#include <map>
#include <mutex>
#include <string>
#include <vector>

#include "ops/core/operation.h"
#include "ops/plan/intent.h"

namespace cctl::ops {

// Passes everything on and remembers when it was.
class Timeline : public EventSink {
 public:
  Timeline(EventSink& next, WallTime start) : begun(start), next_(next) {}
  void onEvent(const OpEvent& event) override;
  void onTransfer(const std::string& host, uint64_t sent, uint64_t total) override {
    next_.onTransfer(host, sent, total);
  }
  std::string jsonLines() const;

  const WallTime begun;

 private:
  EventSink& next_;
  mutable std::mutex mutex_;
  std::vector<std::pair<WallTime, OpEvent>> events_;
};

// Asks the hosts of the instances that failed; what cannot be had is said in its file. Returns the
// absolute path of the new directory.
[[nodiscard]] Result<std::string> writeEvidence(Operation& operation, const Planned& planned,
                                                const Results& results, const Error& cause,
                                                const Timeline& timeline,
                                                const std::string& parent);

}  // namespace cctl::ops
