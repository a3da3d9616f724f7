// The one-off runs of this host. Each has a directory, paths::commandDir(), which contains:
//   files/   its rendering, as for a generation; removed when the run has ended
//   result   locked by the keeper while it lives; then a RunResult, unless the run was lost
//   uses     the index of its instance, a space, and the version of its release
//   output   created when a detached run starts
#pragma once

#include <list>
#include <optional>
#include <string>

#include "protocol/runs.h"
#include "shim/host.h"
#include "shim/os/background.h"
#include "shim/os/child.h"

namespace cctl::shim {

// A client's access to a run. It stays valid after the run's directory is removed.
struct RunHandle {
  Fd result;
  Fd out;              // the output file of a detached run, or else a non-blocking pipe or terminal
  Fd err;              // a non-blocking pipe, unless the run is detached or has a terminal
  Fd lifeline;         // closing it ends a run that is not detached
  Fd input{};          // a non-blocking pipe or terminal, if the run takes input
  Fd watched_input{};  // an empty file, whose access time shows an attempt to read it

  bool detached() const { return !err && !input; }
  void endInput();
  // nullopt while the run is in progress.
  std::optional<protocol::RunResult> outcome() const;
};

struct PreparedRun {
  std::string dir;
  std::string files;              // takes the place of the generation's directory
  protocol::GenerationSpec spec;  // with the run's argv, and with paths that lead to `files`
  Fd locked_result;
  int main_pid = 0;  // of the instance, for a run inside it; `files` is then empty
};

bool runsTask(const protocol::RunRequest& request);

class Runs {
 public:
  static constexpr size_t kKeptResults = 10;  // per service

  // `host` must outlive it.
  explicit Runs(Host& host);

  // Opens a detached run. kNotFound if it never started.
  [[nodiscard]] Result<RunHandle> open(const std::string& service, const std::string& id) const;
  bool hasRunInProgress(const std::string& service) const;
  // Reserves the ID and writes the rendering. A run that is dropped unstarted leaves no trace.
  [[nodiscard]] Result<PreparedRun> prepare(const protocol::RunRequest& request);
  // The caller has checked the fencing token, and verified and linked the release.
  [[nodiscard]] Result<RunHandle> start(const protocol::RunRequest& request, PreparedRun run);

 private:
  [[nodiscard]] Result<RunHandle> launch(const protocol::RunRequest& request,
                                         const PreparedRun& run);
  void sweepSoon();
  bool sweepService(const std::string& service);
  void discard(const std::string& service, const std::string& path);
  void removeInBackground(const std::string& path);

  Host& host_;
  std::list<Child> keepers_;
  Background remover_;
  Timer sweep_;
};

}  // namespace cctl::shim
