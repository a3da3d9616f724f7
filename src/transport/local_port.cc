#include "transport/local_port.h"

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <sys/socket.h>

#include <array>
#include <future>
#include <list>
#include <thread>

#include "transport/wait.h"

namespace cctl::ssh {
namespace {

using CopyBuffer = std::array<char, 64U << 10U>;

// False if it was cancelled.
bool awaitSocket(const Fd& socket, short events, const CancelToken& cancel) {
  std::array<pollfd, 2> fds{{{socket.get(), events, 0}, {cancel.fd(), POLLIN, 0}}};
  ::poll(fds.data(), fds.size(), -1);
  return !cancel.cancelled();
}

void copyToStream(const Fd& client, Stream& stream, CancelToken& ended) {
  CopyBuffer buffer{};
  while (awaitSocket(client, POLLIN, ended)) {
    const ssize_t size = ::recv(client.get(), buffer.data(), buffer.size(), 0);
    if (size < 0 && errno == EAGAIN) continue;
    if (size < 0) return ended.cancel();
    if (size == 0) return stream.closeWrite();
    if (!stream.write({buffer.data(), static_cast<size_t>(size)}, Deadline::never(), &ended))
      return;
  }
}

// True if all of the stream was copied.
bool copyToClient(Stream& stream, const Fd& client, const CancelToken& ended) {
  CopyBuffer buffer{};
  for (;;) {
    const Result<size_t> size =
        stream.read(buffer.data(), buffer.size(), Deadline::never(), &ended);
    if (!size || *size == 0) return size.has_value();
    for (std::string_view rest(buffer.data(), *size); !rest.empty();) {
      const ssize_t sent = ::send(client.get(), rest.data(), rest.size(), MSG_NOSIGNAL);
      if (sent >= 0)
        rest.remove_prefix(static_cast<size_t>(sent));
      else if (errno != EAGAIN || !awaitSocket(client, POLLOUT, ended))
        return false;
    }
  }
}

}  // namespace

Result<LocalPort> openLocalPort(uint16_t number) {
  Fd socket(::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0));
  sockaddr_in address{AF_INET, htons(number), {htonl(INADDR_LOOPBACK)}, {}};
  auto* const any = reinterpret_cast<sockaddr*>(&address);
  socklen_t size = sizeof address;
  const int on = 1;
  if (!socket || ::setsockopt(socket.get(), SOL_SOCKET, SO_REUSEADDR, &on, sizeof on) != 0 ||
      ::setsockopt(socket.get(), IPPROTO_TCP, TCP_NODELAY, &on, sizeof on) != 0 ||
      ::bind(socket.get(), any, size) != 0 || ::listen(socket.get(), SOMAXCONN) != 0 ||
      ::getsockname(socket.get(), any, &size) != 0)
    return failErrno(errno, fmt::format("cannot listen on 127.0.0.1:{}", number));
  return LocalPort{std::move(socket), ntohs(address.sin_port)};
}

void serveLocalPort(const LocalPort& port, const CancelToken& cancel,
                    const std::function<void(const Fd& client)>& serve) {
  constexpr size_t kMostClients = 100;  // each takes two threads and several descriptors
  constexpr Millis kFullPause{100};
  std::list<std::future<void>> clients;
  while (awaitSocket(port.socket, POLLIN, cancel)) {
    clients.remove_if(
        [](const auto& one) { return one.wait_for(Millis(0)) == std::future_status::ready; });
    const int client =
        clients.size() == kMostClients
            ? -1
            : ::accept4(port.socket.get(), nullptr, nullptr, SOCK_CLOEXEC | SOCK_NONBLOCK);
    if (client >= 0)
      clients.push_back(std::async(std::launch::async, [&serve, client] { serve(Fd(client)); }));
    else
      std::ignore = sleepUntil(Deadline::in(kFullPause), &cancel);
  }
}

void joinWithStream(const Fd& client, Stream& stream, const CancelToken& cancel) {
  CancelToken ended(&cancel);
  const std::jthread sender([&] { copyToStream(client, stream, ended); });
  if (const linger at_once{1, 0}; !copyToClient(stream, client, ended))
    ::setsockopt(client.get(), SOL_SOCKET, SO_LINGER, &at_once, sizeof at_once);
  ended.cancel();
}

}  // namespace cctl::ssh
