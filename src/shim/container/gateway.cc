#include "shim/container/gateway.h"

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/epoll.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <unistd.h>

#include <csignal>
#include <deque>
#include <memory>

#include "base/file.h"
#include "shim/container/layout.h"
#include "shim/container/network.h"
#include "shim/container/udp_relay.h"
#include "shim/forward/forwarder.h"
#include "shim/forward/route.h"
#include "shim/forward/tcp_options.h"
#include "shim/os/netlink.h"
#include "shim/os/socket_address.h"

namespace cctl::shim {
namespace {

constexpr int kGatewayBacklog = 4'096;
constexpr size_t kGatewayScratch = 256U << 10;
constexpr Millis kDialPatience{5'000};
constexpr Millis kFirstMirrorPause{5};
constexpr Millis kLongestMirrorPause{500};

bool kernelHasIpv6() {
  return Fd(::socket(AF_INET6, SOCK_DGRAM | SOCK_CLOEXEC, 0)).valid() || errno != EAFNOSUPPORT;
}

bool isListener(int socket) {
  int accepts = 0;
  socklen_t size = sizeof accepts;
  return ::getsockopt(socket, SOL_SOCKET, SO_ACCEPTCONN, &accepts, &size) == 0 && accepts != 0;
}

// The program has ended, so a connection on which the gateway has not sent its FIN lacks bytes.
void resetUnfinished() {
  for (const std::string& name : listDir("/proc/self/fd").value_or(std::vector<std::string>())) {
    const Fd socket(::dup(std::stoi(name)));
    tcp_info info{};
    socklen_t size = sizeof info;
    if (::getsockopt(socket.get(), IPPROTO_TCP, TCP_INFO, &info, &size) == 0 &&
        (info.tcpi_state == TCP_ESTABLISHED || info.tcpi_state == TCP_CLOSE_WAIT))
      resetOnClose(socket);
  }
}

class GatewayServer {
 public:
  explicit GatewayServer(const Gateway& gateway) : gateway_(gateway) {
    for (const Gateway::Entrance& entrance : gateway.entrances) {
      protocol::RouteMessage route{{}, {entrance.to}};
      route.link.wait = kDialPatience;
      routes_.emplace_back(shared_).update(route);
    }
    for (const Gateway::Entrance& entrance : gateway.udp_entrances)
      if (const auto to = socketAddress(entrance.to.ip, entrance.to.port))
        relays_.emplace_back(loop_, entrance.socket.get(), *to,
                             std::span(scratch_.get(), kGatewayScratch));
  }

  void run(const Fd& signals) {
    uint32_t order = 0;
    const Watch watch = loop_.watch(signals.get(), EPOLLIN, [&](uint32_t) {
      if (signalfd_siginfo info{}; ::read(signals.get(), &info, sizeof info) > 0)
        order = info.ssi_signo;
    });
    mirrorProgram(kFirstMirrorPause);
    while (order == 0) loop_.turn(std::chrono::hours(1));
    mirror_.reset();
    for (size_t i = 0; i < routes_.size(); ++i) setListening(i, false);
    while (shared_.connections > 0 && order == kGatewayDrain) loop_.turn(std::chrono::hours(1));
    if (shared_.connections > 0) resetUnfinished();
  }

 private:
  // The kernel has no event for a new listener, and trial connections would fill the program's log.
  void mirrorProgram(Millis pause) {
    if (const auto open = listeningPorts(gateway_.program_sockets, layout::kInnerAddress))
      for (size_t i = 0; i < routes_.size(); ++i)
        if (setListening(i, open->contains(gateway_.entrances[i].to.port)))
          pause = kFirstMirrorPause;
    mirror_ = loop_.after(pause, [this, pause] {
      mirrorProgram(std::min(pause + pause / 16 + Millis(1), kLongestMirrorPause));
    });
  }

  // True if that was a change. A listener that is shut down keeps its port. Any other socket would
  // pass the shutdown on to the connections that it accepts later.
  bool setListening(size_t index, bool listens) {
    const int socket = gateway_.entrances[index].socket.get();
    Route& route = routes_[index];
    if (!listens && isListener(socket)) ::shutdown(socket, SHUT_RD);
    if (listens == route.listener().valid()) return false;
    if (listens && ::listen(socket, kGatewayBacklog) != 0) return false;
    route.listenOn(Fd(listens ? ::dup(socket) : -1));
    return true;
  }

  const Gateway& gateway_;
  SystemClock clock_;
  EventLoop loop_{clock_};
  const std::unique_ptr<char[]> scratch_{new char[kGatewayScratch]};
  RouteResources shared_{
      loop_, {scratch_.get(), kGatewayScratch}, connectionLimit(), kGatewayBacklog};
  std::deque<Route> routes_;  // one for each entrance
  std::deque<UdpRelay> relays_;
  Timer mirror_;
};

}  // namespace

Result<Gateway> bindPorts(const std::vector<PublishedPort>& ports) {
  Gateway gateway;
  CCTL_TRY(gateway.program_sockets, openInNetwork(layout::kInnerNetwork, openSocketTable));
  CCTL_CHECK(listeningPorts(gateway.program_sockets, layout::kInnerAddress));
  for (const PublishedPort& port : ports) {
    if (port.address == kAnyIpv6 && !kernelHasIpv6()) continue;
    CCTL_TRY(Fd socket, bindSocket(port.address, port.port, port.udp ? SOCK_DGRAM : SOCK_STREAM));
    (port.udp ? gateway.udp_entrances : gateway.entrances)
        .push_back({std::move(socket), {layout::kInnerAddress, port.inside}});
  }
  return gateway;
}

Result<int> serveGateway(const Gateway& gateway) {
  CCTL_CHECK(enterNetwork(layout::kSideNetwork));
  CCTL_CHECK(dropPrivileges());
  sigset_t stop;
  sigemptyset(&stop);
  sigaddset(&stop, kGatewayDrain);
  sigaddset(&stop, kGatewayGiveUp);
  const Fd signal(::signalfd(-1, &stop, SFD_CLOEXEC));
  if (!signal) return failErrno(errno, "signalfd");
  GatewayServer(gateway).run(signal);
  return 0;
}

}  // namespace cctl::shim
