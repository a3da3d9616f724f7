#include "shim/backup/load_check.h"

#include <poll.h>
#include <unistd.h>

#include <algorithm>
#include <array>

#include "base/clock.h"
#include "shim/backup/stale_logs.h"
#include "shim/container/layer_scan.h"
#include "shim/container/processes.h"
#include "shim/os/connections.h"
#include "shim/storage/mount_table.h"

namespace cctl::shim {
namespace {

constexpr Millis kLongestDumpSilence = std::chrono::minutes(10);
constexpr uint64_t kLargestEmptyDump = 16 << 20;
constexpr uint64_t kDumpNoise = 64;  // dumps of the same data differ, as by their dates
constexpr uint64_t kDumpJitter = 2;  // less than any row
constexpr uint64_t kConvincingGrowth = 4 << 10;

struct TrialDump {
  uint64_t size = 0;
  std::string text{};  // only if it is too short to have a date
};

// nullopt unless it succeeds with fewer bytes than `limit`. It runs to its end all the same: a dump
// that is cut short may leave locks behind, or an orphan whose death makes PostgreSQL restart.
std::optional<TrialDump> dumpIfBelow(const InsideCommand& dump, uint64_t limit) {
  Result<PipeEnds> pipe = makePipe();
  if (!pipe) return std::nullopt;
  const auto process =
      BlockingProcess::start("dump", dump.launcher, dump.launch, {.out = pipe->write.get()}, {});
  pipe->write.reset();
  const Fd output = std::move(pipe->read);  // is closed first, which ends the writer
  Deadline deadline = Deadline::in(kLongestDumpSilence);
  std::array<char, 16 << 10> buffer{};
  for (TrialDump seen; process && !deadline.passed();) {
    pollfd entry{output.get(), POLLIN, 0};
    // A process that the dump has left may still hold the pipe.
    const bool has_ended = ::poll(&entry, 1, 100) <= 0 && (*process)->endsWithin(Millis(0));
    const ssize_t got = ::read(output.get(), buffer.data(), buffer.size());
    if (got == 0 || (got < 0 && has_ended))
      return (*process)->wait(deadline) && seen.size < limit ? std::optional(seen) : std::nullopt;
    if (got < 0) continue;
    deadline = Deadline::in(kLongestDumpSilence);
    seen.size += static_cast<uint64_t>(got);
    seen.text = seen.size < kDumpNoise
                    ? seen.text + std::string(buffer.data(), static_cast<size_t>(got))
                    : "";
  }
  return std::nullopt;
}

Error explainLoadFailure(Error error) {
  if (error.message.contains("already exists"))
    error.message +=
        "; if the program creates that at its start, let `load` delete it first, and apply. "
        "That makes a new snapshot, so name this one with --snapshot in a restore";
  return error;
}

enum class Loaded { kData, kNothing };

Result<Loaded> loadBetweenTrials(const InsideCommand& dump, const std::string& dir,
                                 const std::function<Result<uint64_t>()>& load) {
  const std::optional<TrialDump> before = dumpIfBelow(dump, kLargestEmptyDump);
  const LoggedDatabases logged = findLoggedDatabases(dir);
  CCTL_TRY(const uint64_t loaded, load().transform_error(explainLoadFailure));
  CCTL_CHECK(checkNoStaleLog(dir, logged));
  if (!before) return Loaded::kData;
  if (loaded < before->size + kDumpNoise) {
    const auto after = dumpIfBelow(dump, before->size + kDumpJitter);
    return after && after->size + kDumpJitter > before->size && after->text == before->text
               ? Loaded::kNothing
               : Loaded::kData;
  }
  if (dump.is_built_in) return Loaded::kData;
  const auto after =
      dumpIfBelow(dump, before->size + std::min((loaded - before->size) / 4, kConvincingGrowth));
  if (!after) return Loaded::kData;
  return fail(Code::kFailed,
              "load has read {}, but the instance is still empty: its dump has only {}; `load` "
              "must pass the data to the running program",
              humanSize(loaded), humanSize(after->size));
}

}  // namespace

void awaitOptionalPort(const ContainerSettings& container, int holder) {
  constexpr Millis kInitializationTime = std::chrono::minutes(2);
  if (container.optional_ports.empty() || container.inside_ports.empty()) return;
  const auto is_open = [&](const TcpSocket& socket) {
    return socket.state == TcpState::kListen &&
           std::ranges::any_of(container.inside_ports,
                               [&](const auto& one) { return one.second == socket.local_port; });
  };
  for (const Deadline end = Deadline::in(kInitializationTime); !end.passed();
       ::poll(nullptr, 0, 100))
    if (const int program = containerProgramOf(holder);
        program == 0 ||
        std::ranges::any_of(tcpSockets(fmt::format("/proc/{}/net", program)), is_open))
      return;
}

Result<LoadOutcome> loadAndCheck(const InsideCommand& dump, const std::string& dir,
                                 const std::function<Result<uint64_t>()>& load) {
  LoadOutcome outcome{.began = SystemClock().wall()};
  std::map<std::string, WallTime> written;
  for (const FoundDatabase& one : findDatabases(withoutLinks(dir))) written[one.path] = one.written;
  CCTL_TRY(const Loaded loaded, loadBetweenTrials(dump, withoutLinks(dir), load));
  outcome.is_empty = loaded == Loaded::kNothing;
  for (const FoundDatabase& one : findDatabases(withoutLinks(dir)))
    if (written[one.path] != one.written) outcome.databases.push_back(one.path);
  return outcome;
}

}  // namespace cctl::shim
