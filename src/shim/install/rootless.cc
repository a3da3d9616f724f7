#include "shim/install/rootless.h"

#include <fcntl.h>
#include <fnmatch.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include <charconv>

#include "base/file.h"
#include "model/core/host_paths.h"
#include "model/core/route.h"
#include "protocol/forwarder.h"
#include "protocol/messages.h"
#include "shim/control/control_client.h"
#include "shim/data/entries.h"
#include "shim/forward/message_channel.h"
#include "shim/install/boot_hook.h"
#include "shim/links/forwarder_process.h"
#include "shim/logs/log_file.h"
#include "shim/releases/generation_files.h"
#include "shim/storage/record.h"

namespace cctl::shim {
namespace {

constexpr Millis kForwarderAnswerTime{10'000};
constexpr Millis kBuiltInRestartTime{300'000};

std::optional<User> loginThatOwns(const std::string& path) {
  struct stat info {};
  if (::geteuid() != 0 || ::stat(path.c_str(), &info) != 0 || info.st_uid == 0) return std::nullopt;
  const Result<User> user = lookUpUser(std::to_string(info.st_uid));
  return user ? std::optional(*user) : std::nullopt;
}

// crontab(1) goes by the real user ID. The saved one is the way back, and no child inherits it.
Result<void> actAs(const User& login, const std::function<Result<void>()>& work) {
  const std::string home = thisUser().home;
  if (::setresgid(login.gid, login.gid, 0) != 0 || ::setresuid(login.uid, login.uid, 0) != 0)
    return failErrno(errno, "cannot become " + login.name);
  ::setenv("HOME", login.home.c_str(), 1);
  Result<void> result = work();
  ::setenv("HOME", home.c_str(), 1);
  if (::setresuid(0, 0, 0) != 0 || ::setresgid(0, 0, 0) != 0)
    return failErrno(errno, "cannot become root again");
  return result;
}

bool isBuiltInService(const std::string& name) {
  return name == kIngressService || name == "clusterctl-master";
}

// `below` is the path in ROOT, and begins with a slash.
Result<void> passTreeToRoot(const std::string& root, const std::string& below, uid_t login) {
  const auto is = [&](const std::string& pattern) {
    return ::fnmatch(pattern.c_str(), below.c_str(), FNM_PATHNAME) == 0;
  };
  const std::string instance = "/services/*/instances/*/";
  const std::string path = root + (below.empty() ? "/." : below);
  for (const char* of_service : {"data*", "core", "generations/*/conf", "generations/*/run"})
    if (is(instance + of_service)) return {};
  if (is("/commands/*/*") || path == paths::stateFile(root) ||
      (is(instance + "log/*") && !isCapturedLogName(below.substr(below.rfind('/') + 1))))
    return {};

  struct stat info {};
  if (::lstat(path.c_str(), &info) != 0) return {};  // a service has just removed it
  if (S_ISDIR(info.st_mode)) {
    CCTL_TRY(const auto names, listDir(path));
    for (const std::string& name : names)
      CCTL_CHECK(passTreeToRoot(root, paths::join(below, name), login));
  }
  if (info.st_uid == login && !is(instance + "log") &&
      ::lchown(path.c_str(), 0, static_cast<gid_t>(-1)) != 0 && errno != ENOENT)
    return failErrno(errno, path);
  return {};
}

// Otherwise its next restart would be as root, which some programs refuse and no deploy has tried.
Result<void> keepUserOfGenerations(const std::string& root, const protocol::InstanceRef& ref,
                                   const User& login) {
  for (const std::string& name : entriesAt(paths::generationsDir(root, ref.service, ref.index))) {
    int number = 0;
    std::from_chars(name.data(), name.data() + name.size(), number);
    Result<protocol::GenerationSpec> spec = readGeneration(root, ref, number);
    if (!spec || !spec->user.empty()) continue;  // one without a spec never starts
    spec->user = login.name;
    CCTL_CHECK(rewriteConfig(root, *spec));
  }
  return {};
}

// They obey only their own user. Each frees its ports, and ends with its last connection.
Result<void> retireForwarders(const std::string& root) {
  SystemClock clock;
  EventLoop loop(clock);
  for (Fd& socket : connectToForwarders(root)) {
    bool is_done = false;
    MessageChannel channel(
        loop, std::move(socket),
        [&](const ChannelMessage& message) {
          is_done |= message.as<protocol::ReportMessage>().has_value();
        },
        [&] { is_done = true; });
    channel.send(protocol::RetireMessage{});
    channel.send(protocol::SurveyMessage{});
    const Deadline deadline = Deadline::in(kForwarderAnswerTime);
    while (!is_done && channel.awaitInput(deadline)) {
    }
    if (!is_done && deadline.passed())
      return fail(Code::kTimeout, "the forwarder of {} does not answer", root);
  }
  return {};
}

}  // namespace

std::optional<User> rootlessOwner(const std::string& root) {
  return loginThatOwns(exists(paths::stateFile(root)) ? paths::stateFile(root)
                                                      : paths::shimLock(root));
}

Result<void> removeRootlessBootHook(const std::string& root, const std::string& cluster) {
  const std::optional<User> login = loginThatOwns(paths::shimStateDir(root));
  return login ? actAs(*login, [&] { return removeBootHook(root, cluster); }) : Result<void>();
}

Result<void> passShimToRoot(const std::string& root, const User& login) {
  CCTL_TRY(const Fd lock, openFile(paths::shimLock(root), O_RDWR | O_CREAT, 0600));
  if (::flock(lock.get(), LOCK_EX | LOCK_NB) != 0)
    return fail(Code::kFailed, "the shim of {} was started again meanwhile; repeat the command",
                login.name);
  for (const protocol::InstanceRef& ref : instancesOnDisk(root))
    if (!isBuiltInService(ref.service)) CCTL_CHECK(keepUserOfGenerations(root, ref, login));
  CCTL_CHECK(passTreeToRoot(root, "", login.uid));
  if (::syncfs(lock.get()) != 0) return failErrno(errno, root);
  CCTL_CHECK(actAs(login, [&] { return retireForwarders(root); }));
  if (::lchown(paths::stateFile(root).c_str(), 0, 0) != 0 && errno != ENOENT)
    return failErrno(errno, paths::stateFile(root));
  return {};
}

Result<void> restartBuiltInServices(const std::string& root) {
  const Deadline deadline = Deadline::in(kBuiltInRestartTime);
  std::vector<protocol::InstanceRef> running;
  CCTL_CHECK(askShim(root, protocol::encodeRequest(protocol::StatusRequest{}), deadline,
                     [&](const std::string& item) {
                       const auto one = protocol::decodeReply<protocol::InstanceStatus>(item);
                       if (one && isBuiltInService(one->service) && one->current && one->pid != 0)
                         running.push_back({one->service, one->index});
                     }));
  for (const protocol::InstanceRef& one : running) {
    const protocol::RestartRequest request{
        one, {"bootstrap", "the shim is root now", 0}, std::nullopt};
    CCTL_TRY(const auto reply, ask<protocol::StartReply>(root, request, deadline));
    if (reply.state != protocol::InstanceState::kReady)
      return fail(Code::kFailed, "the shim is root now, but {} did not start again: {}",
                  one.service, reply.problem);
  }
  return {};
}

}  // namespace cctl::shim
