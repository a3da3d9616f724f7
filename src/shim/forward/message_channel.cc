#include "shim/forward/message_channel.h"

#include <fcntl.h>
#include <poll.h>
#include <sys/socket.h>

#include <array>
#include <cerrno>
#include <cstring>
#include <nlohmann/json.hpp>

namespace cctl::shim {
namespace {

// Starts a line that has a descriptor.
constexpr char kAttachedMark = '+';

// A message header with room for one descriptor.
struct ChannelPacket {
  ChannelPacket(char* bytes, size_t size) : part{bytes, size} {
    header.msg_iov = &part;
    header.msg_iovlen = 1;
    header.msg_control = control.data();
    header.msg_controllen = control.size();
  }
  iovec part;
  alignas(cmsghdr) std::array<char, CMSG_SPACE(sizeof(int))> control{};
  msghdr header{};
};

ssize_t sendAttached(const Fd& socket, std::string& bytes, const Fd& attached) {
  if (!attached) return ::send(socket.get(), bytes.data(), bytes.size(), MSG_NOSIGNAL);
  ChannelPacket packet(bytes.data(), bytes.size());
  cmsghdr* rights = CMSG_FIRSTHDR(&packet.header);
  rights->cmsg_level = SOL_SOCKET;
  rights->cmsg_type = SCM_RIGHTS;
  rights->cmsg_len = CMSG_LEN(sizeof(int));
  const int number = attached.get();
  std::memcpy(CMSG_DATA(rights), &number, sizeof number);
  return ::sendmsg(socket.get(), &packet.header, MSG_NOSIGNAL);
}

}  // namespace

MessageChannel::MessageChannel(EventLoop& loop, Fd socket,
                               std::function<void(ChannelMessage)> on_message,
                               std::function<void()> on_close)
    : socket_(std::move(socket)),
      on_message_(std::move(on_message)),
      on_close_(std::move(on_close)),
      watch_(loop.watch(socket_.get(), EPOLLIN, [this](uint32_t events) {
        if ((events & EPOLLOUT) != 0) flush();
        if (receive()) return;
        watch_.reset();
        std::exchange(on_close_, {})();
      })) {}

void MessageChannel::sendLine(std::string line, int attached) {
  Fd copy(attached < 0 ? -1 : ::fcntl(attached, F_DUPFD_CLOEXEC, 3));
  // Both sides then start again from a new connection, instead of missing a descriptor.
  if (attached >= 0 && !copy) ::shutdown(socket_.get(), SHUT_RDWR);
  if (copy) line.insert(line.begin(), kAttachedMark);
  output_.push_back({std::move(line += '\n'), std::move(copy)});
  flush();
}

void MessageChannel::flush() {
  while (!output_.empty()) {
    Output& next = output_.front();
    const ssize_t put = sendAttached(socket_, next.bytes, next.attached);
    if (put < 0 && errno == EAGAIN) break;
    if (put < 0) {
      ::shutdown(socket_.get(), SHUT_RDWR);
      output_.clear();
      break;
    }
    next.attached.reset();
    if (next.bytes.erase(0, static_cast<size_t>(put)).empty()) output_.pop_front();
  }
  watch_.change(output_.empty() ? EPOLLIN : EPOLLIN | EPOLLOUT);
}

// False at the end of the stream.
bool MessageChannel::receive() {
  std::array<char, 16U << 10> bytes;  // NOLINT(cppcoreguidelines-pro-type-member-init)
  ChannelPacket packet(bytes.data(), bytes.size());
  const ssize_t got = ::recvmsg(socket_.get(), &packet.header, MSG_CMSG_CLOEXEC);
  if (got <= 0) return got < 0 && errno == EAGAIN;
  if ((packet.header.msg_flags & MSG_CTRUNC) != 0) return false;
  if (const cmsghdr* rights = CMSG_FIRSTHDR(&packet.header)) {
    int number = -1;
    std::memcpy(&number, CMSG_DATA(rights), sizeof number);
    received_.emplace_back(number);
  }
  size_t end = input_.size();
  input_.append(bytes.data(), static_cast<size_t>(got));
  size_t begin = 0;
  for (; (end = input_.find('\n', end)) != std::string::npos; begin = ++end)
    deliver(std::string_view(input_).substr(begin, end - begin));
  if (input_.erase(0, begin).empty()) input_.shrink_to_fit();
  return true;
}

void MessageChannel::deliver(std::string_view line) {
  Fd attached;
  if (line.starts_with(kAttachedMark) && !received_.empty()) {
    line.remove_prefix(1);
    attached = std::move(received_.front());
    received_.pop_front();
  }
  const auto json = parseJson(line);
  if (!json) return;
  if (const auto op = json->find("op"); op != json->end() && op->is_string())
    on_message_({op->get<std::string>(), *json, std::move(attached)});
}

bool MessageChannel::awaitInput(Deadline deadline) {
  pollfd waiting{socket_.get(), POLLIN, 0};
  return ::poll(&waiting, 1, deadline.pollTimeout()) > 0 && receive();
}

bool sendWithSocket(const Fd& connection, const std::string& message, const Fd& attached) {
  std::string line = kAttachedMark + message + '\n';
  return sendAttached(connection, line, attached) == std::ssize(line);
}

int peerPidOf(const Fd& socket) {
  ucred peer{};
  socklen_t size = sizeof peer;
  return ::getsockopt(socket.get(), SOL_SOCKET, SO_PEERCRED, &peer, &size) == 0 ? peer.pid : 0;
}

std::optional<unsigned> peerUserOf(const Fd& socket) {
  ucred peer{};
  socklen_t size = sizeof peer;
  if (::getsockopt(socket.get(), SOL_SOCKET, SO_PEERCRED, &peer, &size) != 0) return std::nullopt;
  return peer.uid;
}

}  // namespace cctl::shim
