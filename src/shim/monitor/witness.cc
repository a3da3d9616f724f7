#include "shim/monitor/witness.h"

#include <sys/socket.h>

#include <array>
#include <cerrno>

#include "shim/os/socket_address.h"

namespace cctl::shim {
namespace {

using protocol::WitnessResult;

constexpr Millis kMaxWitnessTimeout{60'000};
constexpr size_t kMaxGreeting = 4096;

WitnessResult resultOfErrno(int error) {
  return error == ECONNREFUSED || error == ECONNRESET ? WitnessResult::kRefused
                                                      : WitnessResult::kSilent;
}

}  // namespace

Result<void> Witness::begin(const protocol::WitnessRequest& request) {
  CCTL_TRY(const SocketAddress address, socketAddress(request.address, request.port));
  if (request.timeout < Millis(1) || request.timeout > kMaxWitnessTimeout)
    return fail(Code::kBadInput, "the timeout must be between 1 ms and 60 s");
  socket_.reset(::socket(address.any.sa_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0));
  if (!socket_) return failErrno(errno, "cannot create a socket");
  if (::connect(socket_.get(), &address.any, sizeof address) != 0 && errno != EINPROGRESS) {
    if (errno == EADDRNOTAVAIL || errno == EAGAIN || errno == ENOBUFS || errno == ENOMEM)
      return failErrno(errno, "cannot open a connection");
    finish(resultOfErrno(errno));
    return {};
  }
  watch_ = loop_.watch(socket_.get(), EPOLLIN, [this](uint32_t) { read(); });
  // The kernel of a frozen host may still accept the connection, so that alone is no answer.
  timeout_ = loop_.after(request.timeout, [this] {
    finish(received_.empty() ? WitnessResult::kSilent : WitnessResult::kRefused);
  });
  return {};
}

// A server may send other lines before its version string (RFC 4253, section 4.2).
void Witness::read() {
  std::array<char, 512> buffer{};
  const ssize_t got = ::recv(socket_.get(), buffer.data(), buffer.size(), 0);
  if (got < 0 && (errno == EAGAIN || errno == EINTR)) return;
  if (got < 0) return finish(resultOfErrno(errno));
  received_.append(buffer.data(), static_cast<size_t>(got));
  if (received_.starts_with("SSH-") || received_.contains("\nSSH-"))
    return finish(WitnessResult::kBanner);
  if (got == 0 || received_.size() > kMaxGreeting) finish(WitnessResult::kRefused);
}

void Witness::finish(WitnessResult result) {
  watch_.reset();
  timeout_.reset();
  socket_.reset();
  done_(result);
}

}  // namespace cctl::shim
