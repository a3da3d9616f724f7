// Child processes for the holder and the runner. They have no event loop, and keep all signals
// blocked.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "base/cancel.h"
#include "base/file.h"
#include "base/result.h"
#include "model/core/container.h"

namespace cctl::shim {

// Writes a line to the service's log.
void reportToLog(const std::string& text);

// Runs `body` in a copy of this process. It returns an exit status; an error is reported.
[[nodiscard]] Result<int> startCopy(const std::function<Result<int>()>& body);

// Runs a short `test` in a copy of this process, and waits for its result.
bool succeedsInChild(const std::function<bool()>& test);

// A user namespace without processes. The arguments are the texts of /proc/PID/uid_map and gid_map.
[[nodiscard]] Result<Fd> createUserNamespace(const std::string& uids, const std::string& gids);

// Executes a program of the host, with none of the service's environment.
[[nodiscard]] Result<int> becomeProgram(std::vector<std::string> argv);

// Runs a program of the host to its end, for at most 20 s, and returns its output. kNotFound if the
// host lacks it.
[[nodiscard]] Result<std::string> runHostProgram(std::vector<std::string> argv);

struct EndedChild {
  int pid = 0;
  int status = 0;  // of wait(2)
};
// Does not wait.
std::optional<EndedChild> reapAny();

void blockAllSignals();
// 0 if the deadline has passed.
int awaitSignal(Deadline deadline);

}  // namespace cctl::shim
