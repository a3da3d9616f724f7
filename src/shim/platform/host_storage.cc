#include "shim/platform/host_storage.h"

#include <unistd.h>

#include <algorithm>
#include "base/digest.h"
#include "base/file.h"
#include "model/core/account_paths.h"
#include "model/core/host_paths.h"
#include "model/core/tmp_dir_path.h"
#include "shim/data/entries.h"
#include "shim/decide/job_plan.h"
#include "shim/logs/log_file.h"
#include "shim/logs/past_secrets.h"
#include "shim/os/background.h"
#include "shim/os/discarded.h"
#include "shim/os/proc.h"
#include "shim/persist/handover_mark.h"
#include "shim/prepare/container_plan.h"
#include "shim/prepare/host_plans.h"
#include "shim/prepare/host_share.h"
#include "shim/releases/generation_files.h"
#include "shim/releases/private_files.h"
#include "shim/storage/account_dirs.h"
#include "shim/storage/home.h"
#include "shim/storage/record.h"
#include "shim/supervise/crash_files.h"

namespace cctl::shim {
namespace {

using protocol::GenerationSpec;
using protocol::InstanceRef;

constexpr uint64_t kRecentEvents = 1'000;  // the state is behind by a fifth of a second

bool hasEntries(const std::string& path) { return !entriesAt(path, 1).empty(); }

class HostStorage final : public Storage {
 public:
  explicit HostStorage(Host& host) : host_(host), archiver_(host.loop, 1000) {}

  StateData& state() override { return host_.state.data(); }
  InstanceRecord& findOrAdd(const InstanceRef& ref) override { return host_.state.findOrMake(ref); }
  void touch() override { host_.state.touch(); }
  void touchMemory() override { host_.state.touchMemory(); }
  void remember() override { host_.state.remember(); }
  void whenDurable(State::Done done) override { host_.state.whenDurable(std::move(done)); }

  void journal(protocol::Event event) override { host_.journal.append(std::move(event)); }
  void flushJournal() override { host_.journal.flush(); }
  bool hasStartOf(const ProcessRecord& process) override {
    return host_.journal.tellsStartOf(process.pid, process.started);
  }
  bool hasExitOf(const ProcessRecord& process) override {
    return host_.journal.tellsExitOf(process.pid, process.start_ticks);
  }
  std::vector<protocol::Event> recentEvents() override {
    if (host_.journal.endedInOrder()) return {};
    const uint64_t last = host_.journal.lastSeq();
    return host_.journal.read(last - std::min(last, kRecentEvents),
                              wallTimeOf(0, host_.loop.clock().wall()), kRecentEvents);
  }

  int slot(const std::string& name) override { return host_.survivors.pidOf(name); }
  void setSlot(const std::string& name, int pid) override {
    if (PidSlot* found = host_.survivors.slot(name)) found->pid = pid;
  }
  bool slotsAreComplete() override { return host_.survivors.inherited(); }
  void markSlotsComplete() override { host_.survivors.markInherited(); }

  Result<GenerationSpec> readSpec(const GenerationId& id) override {
    return readGeneration(host_.root, id.ref, id.generation);
  }

  Result<void> writeFiles(const GenerationSpec& spec) override {
    if (!spec.no_release) {
      const ReleaseManifest* release = host_.store.find(spec.service, spec.version);
      if (!release)
        return fail(Code::kNotFound, "{} {} is not installed on host {}", spec.service,
                    spec.version, host_.identity.host);
      if (release->digest != spec.release_digest)
        return fail(Code::kRefused, "{} {} is installed on host {} with digest {}, not {}",
                    spec.service, spec.version, host_.identity.host, release->digest.substr(0, 12),
                    spec.release_digest.substr(0, 12));
    }
    if (spec.schedule) CCTL_CHECK(checkSchedule(*spec.schedule));
    CCTL_CHECK(capabilitiesOf(spec));
    CCTL_CHECK(checkHostCanSandbox(spec));
    CCTL_CHECK(checkMountSources(spec));
    if (!spec.container) return writeGeneration(host_.root, spec);
    CCTL_CHECK(planContainer(host_, spec, {Purpose::kProgram, spec.argv}));
    CCTL_TRY(const GenerationSpec complete, withImageDefaults(host_, spec));
    return writeGeneration(host_.root, complete);
  }

  Result<void> rewriteFiles(const GenerationSpec& spec) override {
    CCTL_CHECK(grantPrivateFiles(host_.store, spec));
    return rewriteConfig(host_.root, spec);
  }
  void repairSpec(const GenerationId& id) override { mendSpec(host_.root, id.ref, id.generation); }
  // The start reports what is wrong with the user or the directories.
  void claimDirs(const GenerationSpec& spec) override {
    std::ignore = shim::claimDirs(host_.root, spec);
  }
  Result<void> linkCurrent(const GenerationId& id) override {
    return shim::linkCurrent(host_.root, id.ref, id.generation);
  }
  bool hasData(const InstanceRef& ref) override {
    return hasEntries(paths::dataDir(host_.root, ref.service, ref.index)) ||
           hasEntries(paths::homeDir(host_.root, ref.service, ref.index));
  }
  bool isDataAbsent(const InstanceRef& ref) override {
    return hasStorageRecord(host_.root, ref) &&
           !exists(paths::currentLink(host_.root, ref.service, ref.index));
  }
  bool hasHandoverMark(const InstanceRef& ref) override {
    return shim::hasHandoverMark(host_.root, ref);
  }
  Result<void> setHandoverMark(const InstanceRef& ref, bool is_set) override {
    return shim::setHandoverMark(host_.root, ref, is_set);
  }

  std::shared_ptr<LogFile> logOf(const InstanceRef& ref) override {
    auto& log = logs_[ref];
    if (!log)
      log = std::make_shared<LogFile>(paths::logDir(host_.root, ref.service, ref.index),
                                      LogLimits{}, host_.loop.clock(), &archiver_);
    return log;
  }

  // Those that the newest generation has too are kept when that one is discarded.
  void keepReplacedSecrets(const GenerationId& id) {
    auto spec = readSpec(id);
    const InstanceRecord* instance = find(id.ref);
    if (!spec || spec->secrets.empty() || instance == nullptr || instance->generations.empty())
      return;
    if (const int newest = instance->generations.back().generation; newest != id.generation)
      if (const auto other = readSpec({id.ref, newest}))
        for (const std::string& one : other->secrets) std::erase(spec->secrets, one);
    if (!spec->secrets.empty())
      std::ignore = addPastSecrets(host_.root, id.ref, spec->secrets, *logOf(id.ref));
  }

  void discardTemporaryFiles(const GenerationId& id) override {
    const std::string dir = paths::tmpDir(host_.root, id.ref.service, id.ref.index,
                                          static_cast<uint64_t>(id.generation));
    const std::string home = paths::instanceDir(host_.root, id.ref.service, id.ref.index);
    if (hasEntries(dir) && discardDir(dir, home)) removeDiscarded(archiver_, home);
  }

  void discard(const GenerationId& id) override {
    const InstanceRef& ref = id.ref;
    host_.survivors.release(id.name());
    keepReplacedSecrets(id);
    const std::string dir = paths::generationDir(host_.root, ref.service, ref.index,
                                                 static_cast<uint64_t>(id.generation));
    const std::string home = paths::instanceDir(host_.root, ref.service, ref.index);
    std::ignore = discardDir(paths::join(dir, "release"), home);
    std::ignore = discardDir(paths::join(dir, paths::kTmpDirName), home);
    removeDiscarded(archiver_, home);
    std::ignore = removeTree(dir);  // what stays costs a few kilobytes
  }

  void removeInstance(const InstanceRef& removed) override {
    // NOLINTNEXTLINE(performance-unnecessary-copy-initialization): it may lie in the record.
    const InstanceRef ref = removed;
    std::ignore = removePastSecrets(host_.root, ref);
    removeHome(host_.root, ref);
    if (const auto log = logs_.extract(ref); !log.empty()) log.mapped()->close();
    host_.state.erase(ref);
    ::unlink(paths::currentLink(host_.root, ref.service, ref.index).c_str());
    // What stays is overwritten if the instance comes back.
    std::ignore = removeTree(paths::generationsDir(host_.root, ref.service, ref.index));
    host_.cgroups.remove(commandsCgroupOf(ref));
    const std::optional<uid_t> uid = uidOfInstance(host_.root, ref);
    if (uid && std::ranges::none_of(state().instances, [&](const InstanceRecord& other) {
          return uidOfInstance(host_.root, other.ref) == uid;
        }))
      removePrivateDirs(host_.root, *uid, archiver_);
  }

  std::optional<std::string> interruptedOutput() override {
    const auto move = host_.mover.unfinished();
    return move ? std::optional(move->name) : std::nullopt;
  }
  void dropInterruptedOutput() override { host_.mover.finish(); }
  void dropUnclaimed() override { host_.fds.dropUntaken(); }

 private:
  Host& host_;
  Background archiver_;
  std::map<InstanceRef, std::shared_ptr<LogFile>> logs_;
};

}  // namespace

std::unique_ptr<Storage> makeHostStorage(Host& host) { return std::make_unique<HostStorage>(host); }

}  // namespace cctl::shim
