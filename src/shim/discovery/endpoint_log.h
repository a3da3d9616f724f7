// Makes pushed endpoints durable with one sync, however many services have changed.
//
// The files that programs read are replaced without waiting for the disk, and registry.json lags.
// This log has the changes since the last durable registry.json, one service per line. It has two
// halves, so that one can be emptied while changes keep coming.
#pragma once

#include <array>
#include <functional>
#include <set>
#include <string>
#include <vector>

#include "base/result.h"
#include "shim/os/disk_sync.h"

namespace cctl::shim {

class EndpointLog {
 public:
  using Done = std::function<void(const Result<void>&)>;
  using LineOf = std::function<std::string(const std::string& service)>;

  // `loop` and `disk` must outlive it.
  EndpointLog(std::string root, EventLoop& loop, DiskSync& disk, LineOf line_of)
      : root_(std::move(root)), loop_(loop), disk_(disk), line_of_(std::move(line_of)) {}

  // What earlier shims wrote, in any order. A power loss may have torn some lines.
  std::string load();
  void add(const std::string& service);
  // Covers all that was added so far, and retries what failed. May call `done` at once.
  void whenDurable(Done done);

  // The caller begins to write all endpoints to registry.json; that file is now durable.
  void beginSnapshot();
  void endSnapshot();

 private:
  void flushSoon();
  void flush();
  [[nodiscard]] Result<Fd> append();
  void finish(const Result<void>& outcome);

  const std::string root_;
  EventLoop& loop_;
  DiskSync& disk_;
  const LineOf line_of_;
  struct Batch {
    std::set<std::string> services;
    std::vector<Done> waiting;
  };
  Batch next_;
  Batch syncing_;
  size_t half_ = 0;  // that takes new lines
  std::array<bool, 2> has_lines_{};
  Timer timer_;
};

}  // namespace cctl::shim
