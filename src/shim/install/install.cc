#include "shim/install/install.h"

#include <fcntl.h>
#include <signal.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <climits>
#include <nlohmann/json.hpp>

#include "base/digest.h"
#include "base/file.h"
#include "base/subprocess.h"
#include "base/temporary.h"
#include "base/version.h"
#include "model/core/host_paths.h"
#include "protocol/messages.h"
#include "protocol/session.h"
#include "shim/control/control_client.h"
#include "shim/decide/host_shutdown.h"
#include "shim/install/boot_hook.h"
#include "shim/install/bootstrap_lock.h"
#include "shim/install/identity.h"
#include "shim/install/purge.h"
#include "shim/install/root_lock.h"
#include "shim/install/rootless.h"
#include "shim/install/unit_trial.h"
#include "shim/nat/host_setup.h"
#include "shim/os/proc.h"
#include "shim/os/spawn.h"
#include "shim/persist/state.h"

namespace cctl::shim {
namespace {

constexpr Millis kAnswerTime{10'000};
constexpr Millis kHandOverTime{15'000};
constexpr Millis kLongestStop{3'600'000};  // for services to end: few have more grace
constexpr Millis kLockLeft{5'000};
constexpr Millis kInfoTime{1'000};  // `info` must also describe a shim that hangs
constexpr int kMostOrders = 20;     // to supervisors that come back as what they were

using protocol::Caller;
const Caller kUpgrade{"bootstrap", "upgrade", 0};

// ---- placing -----------------------------------------------------------------------------------

Result<void> checkBelongs(const InstallRequest& request) {
  const auto there = loadIdentity(request.root);
  const auto is = [&](Code code) { return there.error().code == code; };
  if (!there && (is(Code::kNotFound) || is(Code::kCorrupt))) return {};  // it is written anew
  if (!there) return fail(there.error());
  if (there->cluster != request.cluster)
    return fail(
        Code::kRefused,
        "{} on this host belongs to cluster \"{}\", not \"{}\"; to share the host, add your "
        "application to that cluster's inventory: clusterctl -i INVENTORY init --domain NAME",
        request.root, there->cluster, request.cluster);
  if (isKnownClone(request.root) && (there->host != request.host || !request.confirms_machine))
    return fail(Code::kRefused, "{}", whyCloneIsHeld(request.root));
  if (there->host != request.host)
    return fail(
        Code::kRefused,
        "{0} was bootstrapped as host \"{1}\" of this cluster, not \"{2}\": two names for one "
        "machine? Correct the address, or call the host {1} again",
        request.root, there->host, request.host);
  return {};
}

// ROOT/shim/bin/clusterctl-shim-DIGEST is this executable, wherever it was run from.
Result<std::string> placeSelf(const std::string& root, const std::string& digest) {
  const std::string target = paths::shimBinary(root, digest);
  const auto there = sha256HexOfFile(target);
  if (!there || *there != digest) {
    CCTL_TRY(const std::string self, readFile("/proc/self/exe", 256u << 20));
    CCTL_CHECK(replaceFile(target, self, 0755));
    return target;
  }
  // A script has put it there, which cannot wait for the disk: after a power loss it would be
  // empty.
  CCTL_TRY(const Fd fd, openFile(target, O_RDONLY));
  if (::fchmod(fd.get(), 0755) != 0 || ::fsync(fd.get()) != 0) return failErrno(errno, target);
  return target;
}

// Two names for the shim in use: ROOT/shim/current, and ROOT/shim/bin/clusterctl-shim beside it.
Result<void> pointCurrent(const std::string& root, const std::string& binary) {
  const std::string name = binary.substr(binary.rfind('/') + 1);
  CCTL_CHECK(replaceLink(paths::shimCurrent(root), "bin/" + name));
  CCTL_CHECK(replaceLink(paths::shimCommand(root), name));
  CCTL_CHECK(syncDir(paths::shimBinDir(root)));
  return syncDir(paths::shimDir(root));
}

// Keeps what `current` names and what it named before.
void removeOldBinaries(const std::string& root, const std::string& keep,
                       const std::string& before) {
  const auto names = listDir(paths::shimBinDir(root));
  if (!names) return;
  for (const std::string& name : *names) {
    const std::string path = paths::join(paths::shimBinDir(root), name);
    if (path != keep && path != before && name.starts_with("clusterctl-shim-"))
      ::unlink(path.c_str());  // a file that stays costs two megabytes
  }
}

// The first line that ROOT/shim/current prints; empty if it is missing or fails.
std::string askCurrent(const std::string& root, std::vector<std::string> arguments) {
  arguments.insert(arguments.begin(), paths::shimCurrent(root));
  const auto result = runSubprocess({std::move(arguments), {}, 65536}, Deadline::in(kAnswerTime));
  if (!result || result->exit_status != 0) return {};
  return result->out.substr(0, result->out.find('\n'));
}

// The build that ROOT/shim/current links to. Without a usable link, it is older than any build.
Build currentBuild(const std::string& root) {
  if (!exists(paths::shimCurrent(root))) return {};
  const std::string version_line = askCurrent(root, {"version"});
  Build build{version_line.substr(version_line.rfind(' ') + 1)};
  const Json info = parseJson(askCurrent(root, {"info", "--root", root})).value_or(Json());
  if (const auto time = info.find("executable_commit_time");
      time != info.end() && time->is_number_integer())
    build.commit_time = time->get<int64_t>();
  return build;
}

bool isThisExecutable(const std::string& path) {
  struct stat there {};
  struct stat running {};
  return ::stat(path.c_str(), &there) == 0 && ::stat("/proc/self/exe", &running) == 0 &&
         there.st_dev == running.st_dev && there.st_ino == running.st_ino;
}

// ---- running -----------------------------------------------------------------------------------

Result<protocol::HelloReply> greet(const std::string& root, Millis longest = kAnswerTime) {
  return ask<protocol::HelloReply>(
      root, protocol::HelloRequest{protocol::kProtocolVersion, kVersion}, Deadline::in(longest));
}

// The commit time is unknown if the shim is another executable and does not answer.
Build buildOf(const std::string& root, const RunningShim& shim, Millis longest) {
  if (shim.version.empty()) return {};
  if (isThisExecutable(paths::shimBinary(root, shim.digest))) return thisBuild();
  const auto hello = greet(root, longest);
  return {shim.version, hello ? hello->commit_time : 0};
}

template <typename Condition>
bool await(Condition condition, Millis longest) {
  const Deadline deadline = Deadline::in(longest);
  while (!condition()) {
    if (deadline.passed()) return false;
    ::usleep(10'000);  // another process's doing: there is nothing to wait on
  }
  return true;
}

bool gone(const std::string& root) { return runningShim(root) == 0; }

Result<void> orderAway(const std::string& root, protocol::ShutdownRequest request) {
  return ask<protocol::Empty>(root, request, Deadline::in(kAnswerTime)).transform([](auto) {});
}

bool isShimOf(const std::string& root, int pid) {
  return pid > 1 &&
         commandLineOf(pid).find(fmt::format("--root{0}{1}{0}", '\0', root)) != std::string::npos;
}

// What the file of the lock names may be gone by now, and its pid another's.
void signalShim(const std::string& root, int pid, int number) {
  if (pid <= 1) return;
  const Fd handle = openPidfd(pid);
  if (isShimOf(root, pid)) signalProcess(handle, pid, number);
}

// Its services live on all the same. The anchor first: it would start another.
void killShim(const std::string& root) {
  const RunningShim shim = runningShimFacts(root);
  signalShim(root, shim.anchor, SIGSTOP);
  signalShim(root, shim.pid, SIGKILL);
  signalShim(root, shim.anchor, SIGKILL);
}

// The shim of a clone takes no orders, and has no services.
Result<void> endHeldClone(const std::string& root) {
  const int held = runningShim(root);
  killShim(root);
  if (held == 0 || await([&] { return runningShim(root) != held; }, kHandOverTime)) return {};
  return fail(Code::kTimeout, "the shim of {} (pid {}) does not end", root, held);
}

// `longest`: for the services to end.
Result<void> takeDown(const std::string& root, bool stop_services, const Caller& caller,
                      Millis longest = kLongestStop) {
  if (isKnownClone(root)) return endHeldClone(root);
  const protocol::ShutdownRequest order{stop_services, false, caller};
  int ordered = 0;  // the supervisor that took the order; killed meanwhile, the next one gets it
  const auto goes = [&] {
    if (gone(root)) return true;
    const int pid = runningShim(root);
    if (pid != 0 && pid != ordered && orderAway(root, order)) ordered = pid;
    return false;
  };
  if (await(goes, kHandOverTime)) return {};
  if (stop_services) {
    if (ordered != 0 && await(goes, longest)) return {};
    return fail(Code::kTimeout, "the shim of {} (pid {}) {}, so its services run on", root,
                runningShim(root),
                ordered == 0 ? "takes no orders ('clusterctl doctor' tells why)"
                             : "has not ended them in time");
  }
  killShim(root);
  if (await([&] { return gone(root); }, kHandOverTime)) return {};
  return fail(Code::kTimeout, "the running shim of {} (pid {}) does not make way", root,
              runningShim(root));
}

Result<void> bringUp(const InstallRequest& request, bool systemd) {
  if (!systemd) return startDaemon(request.root).transform([](bool) {});
  CCTL_CHECK(systemctl("restart", request.cluster));
  if (await([&] { return greet(request.root).has_value(); }, kAnswerTime)) return {};
  return fail(Code::kTimeout, "the shim does not answer; see `systemctl {}status {}`{}",
              ::geteuid() == 0 ? "" : "--user ", paths::bootUnit(request.cluster),
              ::geteuid() == 0 ? selinuxAdvice(request.root) : "");
}

// The running shim goes on as the new executable, its services and its anchor's pid staying what
// they are; one that cannot do that is taken down and started anew.
Result<void> handOver(const InstallRequest& request, const std::string& digest, bool systemd) {
  const std::string& root = request.root;
  const int before = runningShim(root);
  int ordered = 0;  // the supervisor that took the order; killed meanwhile, the next one gets it
  int orders = 0;
  const auto replaced = [&] {
    const RunningShim shim = runningShimFacts(root);
    if (shim.pid == 0) return true;
    if (shim.digest == digest && shim.pid != before) return greet(root).has_value();
    if (shim.pid != ordered && orders < kMostOrders && orderAway(root, {false, true, kUpgrade})) {
      ordered = shim.pid;
      ++orders;
    }
    return false;
  };
  if (await(replaced, kHandOverTime) && !gone(root)) return {};
  CCTL_CHECK(takeDown(root, false, kUpgrade));
  return bringUp(request, systemd);
}

Result<void> letIn(const InstallRequest& request) {
  const std::set<unsigned> known = loadOperators(request.root);
  std::set<unsigned> operators = known;
  operators.insert(request.operators.begin(), request.operators.end());
  if (operators == known && !known.empty()) return {};  // the disk may be full
  return saveOperators(request.root, operators);
}

// Starts ROOT/shim/current. startDaemon() would start this executable, which is older.
Result<void> startCurrent(const std::string& root) {
  const std::string current = paths::shimCurrent(root);
  CCTL_TRY(const SubprocessResult result,
           runSubprocess({{current, "start", "--root", root}, {}, 65536},
                         Deadline::in(kLockLeft + kHandOverTime)));
  if (result.exit_status == 0) return {};
  return fail(Code::kError, "cannot start the newer shim {}: {}", current,
              result.err.substr(0, result.err.find('\n')));
}

Result<InstallOutcome> leaveNewer(const InstallRequest& request, const Build& newer) {
  InstallOutcome outcome;
  if (!loadIdentity(request.root))
    CCTL_CHECK(saveIdentity(request.root,
                            {request.cluster, request.host, request.advertise, request.boot_hook}));
  if (!greet(request.root, kLockLeft)) {
    if (gone(request.root)) outcome.action = InstallOutcome::Action::kStarted;
    CCTL_CHECK(startCurrent(request.root));
  }
  CCTL_CHECK(letIn(request));
  CCTL_TRY(const auto hello, greet(request.root));
  const std::string binary = paths::shimBinary(request.root, hello.digest);
  if (!brokenLink(request.root, hello.digest).empty() && exists(binary))
    CCTL_CHECK(pointCurrent(request.root, binary));
  outcome.build = {hello.version, hello.commit_time};
  outcome.digest = hello.digest;
  outcome.boot_hook = loadIdentity(request.root)
                          .transform([](const Identity& i) { return i.boot_hook; })
                          .value_or(false);
  if (request.boot_hook && (!outcome.boot_hook || !lostBootFile(request.cluster).empty()))
    outcome.boot_hook_problem = installBootHook(request.root, request.cluster).reason;
  outcome.reason = fmt::format("a newer shim ({}) is installed; {} was not put in its place",
                               buildText(newer), buildText(thisBuild()));
  return outcome;
}

struct Placed {
  std::string digest;
  bool identity_changed = false;
  BootHook hook;
};

Result<Placed> place(const InstallRequest& request) {
  Placed placed;
  CCTL_TRY(placed.digest, sha256HexOfFile("/proc/self/exe"));
  CCTL_TRY(const std::string binary, placeSelf(request.root, placed.digest));
  const auto before = ::realpath(paths::shimCurrent(request.root).c_str(), nullptr);
  const std::string previous = before ? before : "";
  ::free(before);
  CCTL_CHECK(pointCurrent(request.root, binary));
  removeOldBinaries(request.root, binary, previous);
  CCTL_CHECK(letIn(request));
  if (request.boot_hook)
    placed.hook = installBootHook(request.root, request.cluster);
  else
    placed.hook.reason = "not asked for";
  const auto known = loadIdentity(request.root);
  // One that cannot be put back is missing still.
  const bool has_hook =
      placed.hook.kind != BootHook::Kind::kNone || (request.boot_hook && known && known->boot_hook);
  Identity identity = known.value_or(Identity{request.cluster, request.host, {}});
  identity.advertise = request.advertise;
  identity.boot_hook = has_hook;
  placed.identity_changed =
      !known || known->advertise != identity.advertise || known->boot_hook != identity.boot_hook;
  if (placed.identity_changed) CCTL_CHECK(saveIdentity(request.root, identity));
  return placed;
}

// ---- in the background -------------------------------------------------------------------------

// In the grandchild: this same executable as `run`, with `ready` to tell when it listens.
[[noreturn]] void becomeDaemon(const std::string& root, int ready) {
  ::setsid();
  if (::fork() != 0) ::_exit(0);
  [[maybe_unused]] const int moved = ::chdir("/");
  const int null = ::open("/dev/null", O_RDWR);
  for (int fd = 0; fd <= 2; ++fd) ::dup2(null, fd);
  const int kept = ::fcntl(ready, F_DUPFD, 3);  // without CLOEXEC
  const std::string number = std::to_string(kept);
  ::execl("/proc/self/exe", "clusterctl-shim", "run", "--root", root.c_str(), "--ready-fd",
          number.c_str(), nullptr);
  ::_exit(127);
}

}  // namespace

// What is left of a shim that was killed may hold the lock for moments: only one that answers, or
// has said why it cannot, surely runs. One that does neither is not helped by another.
static bool runsNow(const std::string& root) {
  const auto known = [&] {
    const RunningShim shim = runningShimFacts(root);
    return shim.pid == 0 || !shim.deaf.empty() || greet(root, kLockLeft).has_value();
  };
  await(known, kLockLeft);
  return runningShim(root) != 0;
}

Result<bool> startDaemon(const std::string& root) {
  CCTL_CHECK(loadIdentity(root));
  if (runsNow(root)) return false;
  CCTL_CHECK(checkStateFormat(paths::stateFile(root)));
  int ends[2];
  if (::pipe2(ends, O_CLOEXEC) != 0) return failErrno(errno, "pipe");
  const Fd answer(ends[0]);
  Fd ready(ends[1]);
  const pid_t pid = ::fork();
  if (pid < 0) return failErrno(errno, "cannot fork");
  if (pid == 0) becomeDaemon(root, ready.get());
  ready.reset();
  while (::waitpid(pid, nullptr, 0) < 0 && errno == EINTR) {
  }
  CCTL_TRY(const std::string said, readAll(answer.get(), 1u << 20));
  if (said == "ok\n") return true;
  if (said == "running\n") return false;  // another start was faster
  if (said.starts_with(kDeaf))
    return fail(Code::kError, "the shim runs, but nobody can talk to it: {}",
                said.substr(kDeaf.size(), said.find('\n') - kDeaf.size()));
  return fail(Code::kError, "the shim did not start: {}",
              said.empty() ? "it ended at once" : said.substr(0, said.find('\n')));
}

Result<InstallOutcome> install(const InstallRequest& request) {
  CCTL_CHECK(checkRoot(request.root));
  ::umask(022);
  CCTL_TRY(const BootstrapLock lock, lockBootstrap(request.root));
  CCTL_CHECK(checkBelongs(request));
  const bool was_clone = isKnownClone(request.root);
  CCTL_CHECK(recordMachine(request.root, request.arrival, request.confirms_machine));
  if (was_clone) CCTL_CHECK(endHeldClone(request.root));
  // What `current` names, or what runs although that link is gone.
  const Build installed = std::max(
      currentBuild(request.root), buildOf(request.root, runningShimFacts(request.root), kLockLeft));
  if (installed > thisBuild()) return leaveNewer(request, installed);
  CCTL_CHECK(checkStateFormat(paths::stateFile(request.root)));
  if (const std::optional<User> login = rootlessOwner(request.root)) {
    if (request.boot_hook && underSystemd()) {
      CCTL_TRY(const std::string digest, sha256HexOfFile("/proc/self/exe"));
      CCTL_TRY(const std::string binary, placeSelf(request.root, digest));
      CCTL_CHECK(tryStartAsUnit(request.root, binary));
    }
    CCTL_CHECK(beginChangeToRoot(request.root, *login));
    CCTL_CHECK(takeDown(request.root, false, kUpgrade));
    CCTL_CHECK(passShimToRoot(request.root, *login));
  }
  CCTL_TRY(const Placed placed, place(request));

  InstallOutcome outcome;
  outcome.build = thisBuild();
  outcome.digest = placed.digest;
  outcome.boot_hook = placed.hook.kind != BootHook::Kind::kNone;
  outcome.reason = placed.hook.reason;
  if (request.boot_hook) outcome.boot_hook_problem = placed.hook.reason;
  const bool systemd = placed.hook.kind == BootHook::Kind::kSystemd;
  if (runningShim(request.root) != 0) {
    const auto hello = greet(request.root);
    const bool stays = hello && hello->digest == placed.digest && !placed.identity_changed;
    outcome.action = hello && hello->digest == placed.digest ? InstallOutcome::Action::kUnchanged
                                                             : InstallOutcome::Action::kUpgraded;
    if (!stays) CCTL_CHECK(handOver(request, placed.digest, systemd));
  } else {
    outcome.action = InstallOutcome::Action::kStarted;
    CCTL_CHECK(bringUp(request, systemd));
  }
  CCTL_CHECK(finishChangeToRoot(request.root));
  return outcome;
}

std::string outcomeLine(const InstallOutcome& outcome) {
  using Action = InstallOutcome::Action;
  Json json = {{"ok", true},
               {"version", outcome.build.version},
               {"commit_time", outcome.build.commit_time},
               {"digest", outcome.digest},
               {"started", outcome.action == Action::kStarted},
               {"upgraded", outcome.action == Action::kUpgraded},
               {"unchanged", outcome.action == Action::kUnchanged},
               {"boot_hook", outcome.boot_hook}};
  if (!outcome.reason.empty()) json["reason"] = outcome.reason;
  if (!outcome.boot_hook_problem.empty()) json["boot_hook_problem"] = outcome.boot_hook_problem;
  return dumpJson(json);
}

Result<void> uninstall(const UninstallRequest& request) {
  CCTL_CHECK(checkRoot(request.root));
  CCTL_TRY(const Identity identity, loadIdentity(request.root));
  CCTL_TRY(const BootstrapLock lock, lockBootstrap(request.root));
  CCTL_CHECK(removeRootlessBootHook(request.root, identity.cluster));
  // Where there was none, there need not be anything that could take it away.
  if (auto removed = removeBootHook(request.root, identity.cluster); !removed && identity.boot_hook)
    return removed;
  if (runningShim(request.root) != 0)
    if (auto down = takeDown(request.root, request.stop_services, {"bootstrap", "uninstall", 0});
        !down) {
      if (identity.boot_hook) installBootHook(request.root, identity.cluster);  // it stays
      return down;
    }
  removeNat(request.root);
  if (request.purge) return purgeRoot(request.root);
  return {};
}

Result<void> stopWithHost(const std::string& root) {
  if (runningShim(root) == 0 || !hostGoesDown()) return {};
  auto down = takeDown(root, true, {"systemd", kHostShutsDown, 0}, Millis(300'000));
  if (!down) killShim(root);  // systemd ends the rest
  return down;
}

// A file that is being run cannot be written to (ETXTBSY, open(2)); another in its place may hold
// anything.
static bool holds(const std::string& path, const std::string& digest) {
  if (isThisExecutable(path)) return true;
  const auto found = sha256HexOfFile(path);
  return found && *found == digest;
}

std::string brokenLink(const std::string& root, const std::string& digest) {
  const std::string binary = paths::shimBinary(root, digest);
  const std::string name = binary.substr(binary.rfind('/') + 1);
  for (const std::string& link : {paths::shimCurrent(root), paths::shimCommand(root)}) {
    char target[PATH_MAX];
    const ssize_t length = ::readlink(link.c_str(), target, sizeof target);
    if (length < 0)
      return link + (errno == ENOENT ? " is missing" : " is not the link it should be");
    const std::string_view path(target, static_cast<size_t>(length));
    if (path.substr(path.rfind('/') + 1) != name)
      return link + " leads to another shim than the one that runs";
    if (::access(link.c_str(), X_OK) != 0) return link + " leads to nothing that can be run";
  }
  if (!holds(binary, digest)) return binary + " is damaged";
  const auto identity = loadIdentity(root);
  if (identity && identity->stopped_for_root) return "the change to a root shim is incomplete";
  if (identity) return identity->boot_hook ? lostBootFile(identity->cluster) : "";
  return identity.error().code == Code::kNotFound ? paths::clusterFile(root) + " is missing"
                                                  : identity.error().message;
}

// Of the shim that runs, or else of this executable.
std::string infoLine(const std::string& root) {
  RunningShim shim = runningShimFacts(root);
  const Build build = shim.version.empty() ? thisBuild() : buildOf(root, shim, kInfoTime);
  if (shim.version.empty()) shim.digest = sha256HexOfFile("/proc/self/exe").value_or("");
  Json json = {{"version", build.version}, {"digest", shim.digest},
               {"running", shim.pid != 0}, {"pid", shim.pid},
               {"anchor", shim.anchor},    {"operators", loadOperators(root)}};
  json["commit_time"] = build.commit_time;
  json["executable_commit_time"] = thisBuild().commit_time;
  if (!shim.deaf.empty()) json["problem"] = shim.deaf;
  if (isNewMachine(root)) json["new_machine"] = true;
  if (mayBeCopy(root)) json["may_be_copy"] = true;
  if (shim.pid != 0)
    if (const std::string broken = brokenLink(root, shim.digest); !broken.empty())
      json["link_problem"] = broken;
  if (const auto identity = loadIdentity(root)) {
    json["cluster"] = identity->cluster;
    json["host"] = identity->host;
    json["boot_hook"] = identity->boot_hook;
  }
  return dumpJson(json);
}

}  // namespace cctl::shim
