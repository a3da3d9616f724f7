#include "shim/install/rootless.h"

#include <fcntl.h>
#include <fnmatch.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include <csignal>

#include "base/file.h"
#include "model/core/host_paths.h"
#include "protocol/forwarder.h"
#include "protocol/messages.h"
#include "shim/control/control_client.h"
#include "shim/forward/forwarder_process.h"
#include "shim/forward/message_channel.h"
#include "shim/install/boot_hook.h"
#include "shim/install/identity.h"
#include "shim/install/user_unit.h"
#include "shim/logs/log_file.h"
#include "shim/os/default_user.h"

namespace cctl::shim {
namespace {

constexpr Millis kLocalAnswerTime{10'000};
constexpr Millis kBuiltInRestartTime{300'000};

std::optional<User> loginThatOwns(const std::string& path) {
  struct stat info{};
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

Result<std::vector<protocol::InstanceStatus>> builtInInstances(const std::string& root) {
  std::vector<protocol::InstanceStatus> all;
  const auto add = [&](const std::string& item) {
    const auto one = protocol::decodeReply<protocol::InstanceStatus>(item);
    if (one && isBuiltInService(one->service) && one->current) all.push_back(*one);
  };
  CCTL_CHECK(askShim(root, protocol::encodeRequest(protocol::StatusRequest{}),
                     Deadline::in(kLocalAnswerTime), add));
  return all;
}

protocol::Caller callerForRoot() { return {"bootstrap", "the shim becomes root", 0}; }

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

  struct stat info{};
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

// A unit whose file is gone loses KillMode=process, so it must have stopped by then. Otherwise,
// systemd kills the instances when it stops.
Result<void> retireUserUnit(const std::string& cluster) {
  const UserUnit unit = findUserUnit(cluster);
  if (unit.installed) (void)systemctl("stop", cluster);  // the login's manager may not be running
  return removeUserUnit(unit);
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
    const Deadline deadline = Deadline::in(kLocalAnswerTime);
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

Result<void> beginChangeToRoot(const std::string& root, const User& login) {
  // An interrupted client must not leave the host without a shim. No child inherits a handler.
  for (const int number : {SIGHUP, SIGINT, SIGTERM}) std::ignore = std::signal(number, [](int) {});
  CCTL_TRY(Identity identity, loadIdentity(root));
  auto running = builtInInstances(root).value_or(std::vector<protocol::InstanceStatus>());
  std::erase_if(running, [](const auto& one) { return one.pid == 0; });
  identity.default_user = login.name;
  if (!identity.stopped_for_root) identity.stopped_for_root.emplace();
  for (const protocol::InstanceStatus& one : running)
    identity.stopped_for_root->insert(one.service);
  CCTL_CHECK(saveIdentity(root, identity));
  CCTL_CHECK(actAs(login, [&] { return removeCrontab(identity.cluster); }));
  for (const protocol::InstanceStatus& one : running) {
    const protocol::StopRequest request{.instance = {one.service, one.index},
                                        .caller = callerForRoot()};
    CCTL_CHECK(ask<protocol::StopReply>(root, request, Deadline::in(kBuiltInRestartTime)));
  }
  return {};
}

Result<void> passShimToRoot(const std::string& root, const User& login) {
  CCTL_TRY(const Identity identity, loadIdentity(root));
  CCTL_CHECK(actAs(login, [&] { return retireUserUnit(identity.cluster); }));
  CCTL_TRY(const Fd lock, openFile(paths::shimLock(root), O_RDWR | O_CREAT, 0600));
  if (::flock(lock.get(), LOCK_EX | LOCK_NB) != 0)
    return fail(Code::kFailed, "the shim of {} was started again meanwhile; repeat the command",
                login.name);
  CCTL_CHECK(passTreeToRoot(root, "", login.uid));
  if (::syncfs(lock.get()) != 0) return failErrno(errno, root);
  CCTL_CHECK(actAs(login, [&] { return retireForwarders(root); }));
  if (::lchown(paths::stateFile(root).c_str(), 0, 0) != 0 && errno != ENOENT)
    return failErrno(errno, paths::stateFile(root));
  return {};
}

Result<void> finishChangeToRoot(const std::string& root) {
  CCTL_TRY(Identity identity, loadIdentity(root));
  const auto stopped = std::exchange(identity.stopped_for_root, std::nullopt);
  if (!stopped) return {};
  CCTL_TRY(const auto instances, builtInInstances(root));
  for (const protocol::InstanceStatus& one : instances) {
    if (one.pid == 0 && !stopped->contains(one.service)) continue;
    const protocol::RestartRequest request{{one.service, one.index}, callerForRoot(), std::nullopt};
    CCTL_TRY(const auto reply,
             ask<protocol::StartReply>(root, request, Deadline::in(kBuiltInRestartTime)));
    if (reply.state != protocol::InstanceState::kReady)
      return fail(Code::kFailed, "the shim is root now, but {} did not start again: {}",
                  one.service, reply.problem);
  }
  return saveIdentity(root, identity);
}

}  // namespace cctl::shim
