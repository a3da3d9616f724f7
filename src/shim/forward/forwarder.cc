#include "shim/forward/forwarder.h"

#include <grp.h>
#include <linux/capability.h>
#include <malloc.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <list>
#include <map>
#include <memory>

#include "shim/decide/shared_budget.h"
#include "shim/forward/message_channel.h"
#include "shim/forward/route.h"
#include "shim/os/spawn.h"

namespace cctl::shim {
namespace {

constexpr size_t kScratchBytes = 256U << 10;
constexpr size_t kMostForwarded = 65'536;
constexpr size_t kMostWaitingPerLink = 4'096;
constexpr size_t kSpareDescriptors = 128;  // for listening sockets and parallel attempts
constexpr size_t kMostReported = 10'000;
constexpr size_t kTrimAfterConnections = 500;
constexpr Millis kUsesApart{5'000};
constexpr Millis kSuspectsApart{1'000};
constexpr unsigned kNobodyId = 65534;  // the kernel's overflow ID, which owns no file

}  // namespace

// Changing the user after exec also makes the process undumpable, so services that run as nobody
// cannot trace it.
Result<void> dropPrivileges() {
  if (::geteuid() == 0) {
    // A user namespace may forbid setgroups(2), and may have no other user.
    if (::setgroups(0, nullptr) != 0 && errno != EPERM) return failErrno(errno, "setgroups");
    if ((::setresgid(kNobodyId, kNobodyId, kNobodyId) != 0 ||
         ::setresuid(kNobodyId, kNobodyId, kNobodyId) != 0) &&
        errno != EINVAL)
      return failErrno(errno, "cannot become nobody");
  }
  __user_cap_header_struct header{_LINUX_CAPABILITY_VERSION_3, 0};
  std::array<__user_cap_data_struct, 2> none{};
  if (::syscall(SYS_capset, &header, none.data()) != 0 ||
      ::prctl(PR_SET_NO_NEW_PRIVS, 1UL, 0UL, 0UL, 0UL) != 0)
    return failErrno(errno, "cannot drop capabilities");
  return {};
}

// Each connection takes two descriptors.
size_t connectionLimit() {
  rlimit files{};
  ::getrlimit(RLIMIT_NOFILE, &files);
  const size_t usable = files.rlim_cur - std::min<size_t>(files.rlim_cur / 2, kSpareDescriptors);
  return std::min(usable / 2, kMostForwarded);
}

namespace {

class Forwarder {
 public:
  Forwarder(Fd control, Fd for_runners, std::string digest, unsigned shim_user)
      : control_(std::move(control)),
        for_runners_(std::move(for_runners)),
        digest_(std::move(digest)),
        shim_user_(shim_user),
        control_watch_(loop_.watch(control_.get(), EPOLLIN, [this](uint32_t) { admit(); })),
        runners_watch_(
            loop_.watch(for_runners_.get(), EPOLLIN, [this](uint32_t) { admitRunner(); })) {
    shared_.on_failure = [this](const protocol::TcpAddress& address) { suspect(address); };
    shared_.shares_with = std::bind_front(&Forwarder::sharesWith, this);
    shared_.on_use = [this] {
      if (!uses_due_.pending()) uses_due_ = loop_.after(kUsesApart, [this] { reportUses(); });
    };
  }

  void run() {
    size_t peak = 0;
    while (!isFinished()) {
      loop_.turn(Millis(3'600'000));
      peak = std::max(peak, shared_.connections);
      if (peak < kTrimAfterConnections || shared_.connections > peak / 10) continue;
      ::malloc_trim(0);
      peak = 0;
    }
  }

 private:
  struct Runner {
    std::shared_ptr<ClientContainer> container;
    std::optional<MessageChannel> channel;
    std::multimap<int, Fd> entrances;  // by local port; the route may come later
  };

  bool isFinished() const {
    return shared_.connections == 0 && (retired_ || (supervisor_left_ && routes_.empty()));
  }

  // Any process can reach an abstract socket. A new supervisor replaces the previous one.
  void admit() {
    Fd socket(::accept4(control_.get(), nullptr, nullptr, SOCK_NONBLOCK | SOCK_CLOEXEC));
    if (!socket || peerUserOf(socket) != shim_user_) return;
    supervisor_left_ = false;
    supervisor_.emplace(
        loop_, std::move(socket), [this](ChannelMessage message) { obey(std::move(message)); },
        [this] {
          supervisor_left_ = true;
          supervisor_.reset();
        });
    for (const auto& [port, route] : routes_)
      supervisor_->send(protocol::RouteMessage{route->link()}, route->listener().get());
    supervisor_->send(protocol::GreetingMessage{.digest = digest_, .retired = retired_});
  }

  void admitRunner() {
    Fd socket(::accept4(for_runners_.get(), nullptr, nullptr, SOCK_NONBLOCK | SOCK_CLOEXEC));
    if (!socket || peerUserOf(socket) != shim_user_) return;
    const auto runner = runners_.emplace(runners_.end());
    runner->container = std::make_shared<ClientContainer>(ClientContainer{peerPidOf(socket)});
    runner->channel.emplace(
        loop_, std::move(socket),
        [this, runner](ChannelMessage message) { addEntrance(*runner, std::move(message)); },
        [this, runner] {
          runner->container->has_ended = true;
          for (const auto& [port, route] : routes_) route->removeEntrance(runner->container);
          for (const auto& route : closed_) route->removeEntrance(runner->container);
          runners_.erase(runner);
        });
  }

  void addEntrance(Runner& runner, ChannelMessage message) {
    const auto entrance = message.as<protocol::EntranceMessage>();
    if (!entrance || !message.socket || retired_) return;
    if (const auto route = routes_.find(entrance->local_port); route != routes_.end())
      route->second->addEntrance(runner.container, Fd(::dup(message.socket.get())));
    runner.entrances.emplace(entrance->local_port, std::move(message.socket));
  }

  std::unique_ptr<Route> makeRoute(int local_port) {
    auto route = std::make_unique<Route>(shared_);
    for (const Runner& runner : runners_)
      for (const auto& [port, socket] : runner.entrances)
        if (port == local_port) route->addEntrance(runner.container, Fd(::dup(socket.get())));
    return route;
  }

  // Without a supervisor, the counts wait for the next one's first message.
  void reportUses() {
    if (!supervisor_ || supervisor_->isCongested()) return;
    for (const auto& [port, route] : routes_)
      if (const uint64_t connections = route->takeUses(); connections > 0)
        supervisor_->send(
            protocol::UseMessage{route->link().service, route->link().target, connections});
  }

  // The message may close a link, so its uses go first.
  void obey(ChannelMessage message) {
    reportUses();
    std::erase_if(closed_, [](const auto& route) { return !route->hasConnections(); });
    if (const auto route = message.as<protocol::RouteMessage>())
      setRoute(*route, std::move(message.socket));
    if (const auto unroute = message.as<protocol::UnrouteMessage>()) close(unroute->local_port);
    if (message.as<protocol::RetireMessage>()) retire();
    if (const auto survey = message.as<protocol::SurveyMessage>())
      supervisor_->send(report(*survey));
  }

  bool sharesWith(const std::string& service) {
    std::map<std::string, size_t> held;
    for (const auto& [port, route] : routes_) held[route->link().service] += route->connections();
    for (const auto& route : closed_) held[route->link().service] += route->connections();
    const auto shortage = findShortage(held, service, shared_.most_connections);
    if (shortage && supervisor_ && !supervisor_->isCongested() && !shortage_pause_.pending()) {
      supervisor_->send(
          protocol::ShortageMessage{shortage->largest_user, shortage->held, shortage->most});
      shortage_pause_ = loop_.after(kUsesApart, [] {});
    }
    return !shortage;
  }

  void suspect(const protocol::TcpAddress& address) {
    if (!supervisor_ || supervisor_->isCongested() || !suspected_.insert(address).second) return;
    if (suspected_.size() == 1)
      suspicion_ends_ = loop_.after(kSuspectsApart, [this] { suspected_.clear(); });
    supervisor_->send(protocol::SuspectMessage{address});
  }

  void setRoute(const protocol::RouteMessage& message, Fd listener) {
    std::unique_ptr<Route>& route = routes_[message.link.local_port];
    if (!route) route = makeRoute(message.link.local_port);
    route->update(message);
    if (listener && !retired_) route->listenOn(std::move(listener));
  }

  void close(int port) {
    auto route = routes_.extract(port);
    if (route.empty()) return;
    route.mapped()->stopListening();
    closed_.push_back(std::move(route.mapped()));
  }

  void retire() {
    retired_ = true;
    for (const auto& [port, route] : routes_) route->stopListening();
    runners_watch_.reset();
    for_runners_.reset();
    for (Runner& runner : runners_) {
      runner.entrances.clear();
      runner.channel->send(protocol::RetireMessage{});
    }
  }

  protocol::ReportMessage report(const protocol::SurveyMessage& survey) const {
    protocol::ReportMessage report{survey.id};
    const std::set<std::string> to(survey.to.begin(), survey.to.end());
    for (const auto& [port, route] : routes_) {
      report.links.push_back(route->counts());
      route->listConnections(to, kMostReported, report.connections);
    }
    for (const auto& route : closed_) route->listConnections(to, kMostReported, report.connections);
    return report;
  }

  SystemClock clock_;
  EventLoop loop_{clock_};
  const Fd control_;
  Fd for_runners_;
  const std::string digest_;
  const unsigned shim_user_;
  // Not zeroed, so that it takes no memory until large transfers use it.
  const std::unique_ptr<char[]> scratch_{new char[kScratchBytes]};
  RouteResources shared_{
      loop_, {scratch_.get(), kScratchBytes}, connectionLimit(), kMostWaitingPerLink};
  std::map<int, std::unique_ptr<Route>> routes_;  // by local port
  std::list<std::unique_ptr<Route>> closed_;      // until their connections have ended
  std::optional<MessageChannel> supervisor_;
  std::list<Runner> runners_;
  std::set<protocol::TcpAddress> suspected_;
  Timer suspicion_ends_;
  Timer uses_due_;
  Timer shortage_pause_;
  bool supervisor_left_ = false;
  bool retired_ = false;
  Watch control_watch_;
  Watch runners_watch_;
};

}  // namespace

Result<void> runForwarder(Fd control, Fd for_runners, std::string digest) {
  const unsigned shim_user = ::geteuid();
  ::prctl(PR_SET_NAME, "clusterctl-shim");  // instead of "exe"
  raiseOwnFileLimit();
  CCTL_CHECK(dropPrivileges());
  Forwarder(std::move(control), std::move(for_runners), std::move(digest), shim_user).run();
  return {};
}

}  // namespace cctl::shim
