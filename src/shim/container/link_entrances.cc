#include "shim/container/link_entrances.h"

#include <fcntl.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <csignal>
#include <set>

#include <charconv>
#include "base/file.h"
#include "base/split.h"
#include "protocol/forwarder.h"
#include "shim/container/layout.h"
#include "shim/container/network.h"
#include "shim/forward/forwarder_process.h"
#include "shim/forward/message_channel.h"
#include "shim/forward/tcp_options.h"
#include "shim/os/netlink.h"

namespace cctl::shim {
namespace {

constexpr int kEntranceBacklog = 4'096;
constexpr Millis kFirstLendingPause{10};
constexpr Millis kLongestLendingPause{500};

// A closed connection counts as any event.
bool hasPollEvent(const Fd& socket, short event) {
  pollfd state{socket.get(), event, 0};
  return ::poll(&state, 1, 0) > 0;
}

// The runner waits only for signals, and passes all others on to the program.
bool raiseSigchldOnInput(const Fd& socket) {
  return ::fcntl(socket.get(), F_SETOWN, ::getpid()) == 0 &&
         ::fcntl(socket.get(), F_SETSIG, SIGCHLD) == 0 &&
         ::fcntl(socket.get(), F_SETFL, O_NONBLOCK | O_ASYNC) == 0;
}

}  // namespace

Result<void> LinkEntrances::bind() {
  for (const ContainerLink& link : order_.links) {
    const auto open = [&] { return bindSocket(link.address, link.inside, SOCK_STREAM); };
    CCTL_TRY(Fd socket, openInNetwork(layout::kSideNetwork, open));
    // A connection inherits these, and may come before the forwarder has set them.
    sendWithoutDelay(socket);
    keepAlive(socket, kOrdinaryKeepalive);
    if (::listen(socket.get(), kEntranceBacklog) != 0) return failErrno(errno, "listen");
    sockets_.push_back(std::move(socket));
  }
  return {};
}

Deadline LinkEntrances::lend() {
  if (forwarder_ && hasPollEvent(forwarder_, POLLIN))
    retired_.push_back(std::exchange(forwarder_, Fd()));
  std::erase_if(retired_, [](const Fd& one) { return hasPollEvent(one, POLLHUP); });
  if (forwarder_ || sockets_.empty()) return Deadline::never();
  forwarder_ = connectAsRunner(order_.root);
  if (forwarder_ && raiseSigchldOnInput(forwarder_) && sendSockets()) {
    pause_ = Millis(0);  // it may have retired before the signal was set up
  } else {
    forwarder_.reset();
    pause_ = std::clamp(2 * pause_, kFirstLendingPause, kLongestLendingPause);
  }
  return Deadline::in(pause_);
}

bool LinkEntrances::sendSockets() const {
  for (size_t i = 0; i < sockets_.size(); ++i) {
    const protocol::EntranceMessage message{order_.links[i].local_port};
    if (!sendWithSocket(forwarder_, protocol::encodeRequest(message), sockets_[i])) return false;
  }
  return true;
}

// The file has a line of names, and then a line with their values.
uint64_t LinkEntrances::countDropped() const {
  const auto file = openInNetwork(layout::kSideNetwork,
                                  [] { return openFile("/proc/self/net/netstat", O_RDONLY); });
  const std::string text = file ? readAll(file->get(), 1U << 20).value_or("") : "";
  const auto lines = splitAt(text, "\n");
  if (lines.size() < 2) return 0;
  const auto names = splitAt(lines[0], " ");
  const auto values = splitAt(lines[1], " ");
  uint64_t count = 0;
  for (size_t i = 0; i < std::min(names.size(), values.size()); ++i)
    if (names[i] == "TCPAbortOnClose") std::from_chars(values[i].begin(), values[i].end(), count);
  return count;
}

bool LinkEntrances::hasBacklog() const {
  if (sockets_.empty()) return false;
  std::set<std::string> addresses;
  for (const ContainerLink& link : order_.links) addresses.insert(link.address);
  const Result<Fd> table = openInNetwork(layout::kSideNetwork, openSocketTable);
  return table && hasUnreadBytes(*table, addresses);
}

}  // namespace cctl::shim
