#include "shim/platform/host_driver.h"

#include <unistd.h>

#include <csignal>

#include "base/cancel.h"
#include "shim/os/descendants.h"
#include "shim/os/proc.h"
#include "shim/os/process_tag.h"
#include "shim/platform/config_check.h"
#include "shim/platform/container_tree.h"
#include "shim/platform/host_tree.h"
#include "shim/platform/preparation.h"
#include "shim/platform/sweeper.h"
#include "shim/platform/unmarked_releases.h"
#include "shim/releases/generation_files.h"

namespace cctl::shim {
namespace {

using protocol::GenerationSpec;

constexpr Millis kCopiesEndWithin{1'000};

// A child of the last supervisor that has not reached its exec still looks like that supervisor. A
// scan could not see which generation it becomes.
void killCopiesOfSupervisor(const std::string& root) {
  const std::string supervisor =
      fmt::format("clusterctl-shim{0}supervise{0}--root{0}{1}{0}", '\0', root);
  const auto is_one = [&](int pid) {
    return commandLineOf(pid).starts_with(supervisor) && isOfThisHost(pid, root);
  };
  const Deadline deadline = Deadline::in(kCopiesEndWithin);
  for (const int pid : allPids()) {
    if (pid == ::getpid() || !is_one(pid)) continue;
    const Fd handle = openPidfd(pid);
    if (!is_one(pid)) continue;  // again, now that the descriptor pins it
    signalProcess(handle, pid, SIGKILL);
    while (is_one(pid) && !deadline.passed()) ::usleep(1'000);
  }
}

class HostDriver final : public Driver {
 public:
  HostDriver(Host& host, Storage& storage) : host_(host), storage_(storage) {}

  std::unique_ptr<ProcessTree> makeTree(const GenerationSpec& spec, EventSink sink) override {
    std::ignore = restoreFiles(host_.root, spec);  // for the log's directory
    auto tree = makeHostTree(host_, spec, storage_.logOf({spec.service, spec.index}), sink);
    if (!spec.container) return tree;
    return makeContainerTree(host_, spec, std::move(tree), std::move(sink));
  }
  std::unique_ptr<Preparation> makePreparation(const GenerationSpec& spec,
                                               EventSink sink) override {
    return makeHostPreparation(host_, spec, std::move(sink));
  }
  Result<std::unique_ptr<Command>> startCheck(const GenerationSpec& spec, Files files,
                                              Command::Done done) override {
    if (files == Files::kStaged) return startStagedCheck(host_, spec, std::move(done));
    return startConfigCheck(host_, spec, std::move(done));
  }

  std::string bootId() override { return shim::bootId(); }

  Sender sender(int pid, Detail detail) override {
    return {pid, readProcStat(pid).value_or(ProcStat()).session,
            detail == Detail::kWithMarks ? processTagOf(pid) : 0};
  }

  std::optional<SeenProcess> inspect(int pid, Detail detail) override {
    const auto stat = readProcStat(pid);
    if (!stat) return std::nullopt;
    SeenProcess seen = identity(pid, stat->start_ticks);
    seen.alive = !stat->dead();
    if (detail == Detail::kIdentity) return seen;
    const bool is_child = stat->parent == host_.anchor || stat->parent == ::getpid();
    seen.unnamed_child = is_child && (stat->dead() || runsOwnExecutable(pid));
    const std::vector<std::string> environment = environmentOf(pid);
    seen.name = nameByEnvironment(environment, host_.root);
    seen.pre_start = marksPreStart(environment);
    return seen;
  }

  std::optional<SeenProcess> findExit(int pid) override {
    const auto exit = host_.exits.findNewest(pid);
    return exit ? std::optional(identity(pid, exit->start_ticks)) : std::nullopt;
  }

  ProcessScan scan() override {
    if (!host_.journal.endedInOrder()) killCopiesOfSupervisor(host_.root);
    const Marked marked = processesWith(
        [this](const auto& environment) {
          return !nameByEnvironment(environment, host_.root).empty();
        },
        host_.root);
    return {.mains = inspectNamed(marked.mains), .orphans = inspectNamed(marked.orphans)};
  }

  void kill(const SeenProcess& process) override {
    const Fd handle = openPidfd(process.pid);
    if (aliveProcess(process.pid, process.start_ticks)) signalProcess(handle, process.pid, SIGKILL);
  }

  void killSession(const ProcessRecord& process) override {
    for (const int member : withDescendants(sessionMembers(process.pid, process.start_ticks)))
      signalProcess(openPidfd(member), member, SIGKILL);
  }

 private:
  SeenProcess identity(int pid, uint64_t start_ticks) const {
    return {pid, start_ticks, wallTimeOf(start_ticks, host_.loop.clock().wall())};
  }

  std::vector<SeenProcess> inspectNamed(const std::vector<int>& pids) {
    std::vector<SeenProcess> named;
    for (const int pid : pids)
      if (auto seen = inspect(pid, Detail::kWithMarks); seen && !seen->name.empty())
        named.push_back(std::move(*seen));
    return named;
  }

  Host& host_;
  Storage& storage_;
  ContainerSweeper sweeper_{host_};
  UnmarkedReleases unmarked_{host_};
};

}  // namespace

std::unique_ptr<Driver> makeHostDriver(Host& host, Storage& storage) {
  return std::make_unique<HostDriver>(host, storage);
}

}  // namespace cctl::shim
