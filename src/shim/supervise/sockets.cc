#include "shim/supervise/sockets.h"

#include <netinet/in.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <cerrno>

#include "model/core/consul_service.h"

namespace cctl::shim {
namespace {

constexpr int kBacklog = 4096;  // the kernel lowers it to net.core.somaxconn

std::string nameOf(const Sockets::Key& key) {
  return fmt::format("sock:{}/{}/{}", key.first.service, key.first.index, key.second);
}

int portOfSocket(int fd) {
  sockaddr_in6 address{};
  socklen_t length = sizeof address;
  if (::getsockname(fd, reinterpret_cast<sockaddr*>(&address), &length) != 0) return 0;
  if (address.sin6_family == AF_INET6) return ntohs(address.sin6_port);
  return ntohs(reinterpret_cast<sockaddr_in*>(&address)->sin_port);
}

bool isListening(int fd) {
  int value = 0;
  socklen_t length = sizeof value;
  return ::getsockopt(fd, SOL_SOCKET, SO_ACCEPTCONN, &value, &length) == 0 && value != 0;
}

void setReuse(int fd, bool allowed) {
  const int on = allowed ? 1 : 0;
  ::setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on);
}

// shutdown(2) marks a socket that does not listen, and each connection that it accepts later
// inherits the mark and ends at once. Connecting to AF_UNSPEC clears it, and keeps the port.
void clearShutdown(int fd) {
  sockaddr nowhere{};
  nowhere.sa_family = AF_UNSPEC;
  [[maybe_unused]] const int cleared = ::connect(fd, &nowhere, sizeof nowhere);
}

// Two sockets that both have SO_REUSEADDR may be bound to one port as long as neither listens. So
// ours has it only while it is bound beside what is left of former connections (TIME_WAIT), and
// while it listens, for the connections to have it.
bool bindAlone(int fd, const void* address, socklen_t length) {
  const auto* name = static_cast<const sockaddr*>(address);
  if (::bind(fd, name, length) == 0) return true;
  if (errno != EADDRINUSE) return false;
  setReuse(fd, true);
  const bool bound = ::bind(fd, name, length) == 0;
  const int error = errno;
  setReuse(fd, false);
  errno = error;
  return bound;
}

Result<Fd> bindIpv4(in_addr_t host, int port) {
  Fd socket(::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0));
  if (!socket) return failErrno(errno, "socket");
  sockaddr_in address{};
  address.sin_family = AF_INET;
  address.sin_addr.s_addr = htonl(host);
  address.sin_port = htons(static_cast<uint16_t>(port));
  if (!bindAlone(socket.get(), &address, sizeof address))
    return failErrno(errno, fmt::format("cannot bind port {}", port));
  return socket;
}

// On both families where the host has IPv6, else on IPv4.
Result<Fd> bindAnywhere(int port) {
  const int off = 0;
  Fd socket(::socket(AF_INET6, SOCK_STREAM | SOCK_CLOEXEC, 0));
  if (socket) {
    ::setsockopt(socket.get(), IPPROTO_IPV6, IPV6_V6ONLY, &off, sizeof off);
    sockaddr_in6 any{};
    any.sin6_family = AF_INET6;
    any.sin6_port = htons(static_cast<uint16_t>(port));
    if (bindAlone(socket.get(), &any, sizeof any)) return socket;
    if (errno != EADDRNOTAVAIL && errno != EAFNOSUPPORT)
      return failErrno(errno, fmt::format("cannot bind port {}", port));
  }
  return bindIpv4(INADDR_ANY, port);
}

}  // namespace

std::optional<int> Sockets::portOf(const Key& key) const {
  const auto found = bound_.find(key);
  return found == bound_.end() ? std::nullopt : std::optional<int>(found->second.port);
}

std::vector<std::string> Sockets::namesOf(const protocol::InstanceRef& ref) const {
  std::vector<std::string> names;
  for (const auto& [key, bound] : bound_)
    if (key.first == ref) names.push_back(key.second);
  return names;
}

// Not kept: then a supervisor that takes over asks the process that has it.
void Sockets::keep(const Key& key) {
  [[maybe_unused]] const auto kept = fds_.park(nameOf(key), {bound_[key].socket.get()});
}

Result<void> Sockets::bind(const Key& key, int port) {
  if (const auto known = portOf(key); known == port) return {};
  release(key);
  makeWay(key.first, port);  // one that had another name
  CCTL_TRY(Fd socket, key.first.service == kConsulService ? bindIpv4(INADDR_LOOPBACK, port)
                                                          : bindAnywhere(port));
  bound_[key] = {port, std::move(socket), false};
  keep(key);
  return {};
}

Result<int> Sockets::listen(const Key& key, int port) {
  CCTL_CHECK(bind(key, port));
  Bound& bound = bound_[key];
  const int fd = bound.socket.get();
  if (isListening(fd)) return fd;
  clearShutdown(fd);
  setReuse(fd, true);
  if (::listen(fd, kBacklog) != 0) {
    const int error = errno;
    setReuse(fd, false);
    return failErrno(error, fmt::format("cannot listen on port {} ({})", port, key.second));
  }
  bound.listening = true;
  return fd;
}

// A listening socket that is shut down is what it was before listen(2): bound.
void Sockets::quiet(const Key& key) {
  const auto found = bound_.find(key);
  if (found == bound_.end() || !found->second.listening) return;
  const int fd = found->second.socket.get();
  setReuse(fd, false);
  ::shutdown(fd, SHUT_RDWR);
  found->second.listening = false;
}

void Sockets::release(const Key& key) {
  if (bound_.erase(key) > 0) fds_.dropNow(nameOf(key));
}

void Sockets::makeWay(const protocol::InstanceRef& ref, int port) {
  for (const std::string& name : namesOf(ref)) {
    const Bound& bound = bound_[{ref, name}];
    if (bound.port == port && !bound.listening) release({ref, name});
  }
}

void Sockets::recover(const Key& key, const std::set<int>& ports) {
  std::vector<Fd> kept = fds_.take(nameOf(key));
  const int port = kept.size() == 1 ? portOfSocket(kept[0].get()) : 0;
  if (!ports.contains(port)) return fds_.dropNow(nameOf(key));
  const bool listening = isListening(kept[0].get());
  if (!listening) setReuse(kept[0].get(), false);  // one of an earlier version has it
  bound_[key] = {port, std::move(kept[0]), listening};
}

void Sockets::recoverFrom(const Key& key, int port, int pidfd, int fd) {
  if (portOf(key) == port || pidfd < 0) return;
  Fd copy(static_cast<int>(::syscall(SYS_pidfd_getfd, pidfd, fd, 0)));  // Linux 5.6
  if (!copy || portOfSocket(copy.get()) != port || !isListening(copy.get())) return;
  bound_[key] = {port, std::move(copy), true};
  keep(key);
}

}  // namespace cctl::shim
