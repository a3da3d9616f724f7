#include "shim/container/network_trial.h"

#include <poll.h>
#include <unistd.h>

#include "base/file.h"
#include "shim/container/dns_lookup.h"
#include "shim/container/dns_message.h"
#include "shim/container/layout.h"

namespace cctl::shim {
namespace {

constexpr int kTrialPatienceMillis = 4'000;

Result<void> awaitTrialSocket(const Fd& socket, short event, const std::string& ip, int port) {
  pollfd waiting{socket.get(), event, 0};
  int error = ETIMEDOUT;
  socklen_t size = sizeof error;
  if (::poll(&waiting, 1, kTrialPatienceMillis) > 0)
    ::getsockopt(socket.get(), SOL_SOCKET, SO_ERROR, &error, &size);
  if (error != 0) return failErrno(error, fmt::format("{}:{}", ip, port));
  return {};
}

Result<Fd> connectForTrial(const std::string& ip, int port, int type) {
  CCTL_TRY(const SocketAddress address, socketAddress(ip, port));
  Fd socket(::socket(AF_INET, type | SOCK_NONBLOCK, 0));
  if (::connect(socket.get(), &address.any, sizeof address) != 0 && errno != EINPROGRESS)
    return failErrno(errno, fmt::format("{}:{}", ip, port));
  CCTL_CHECK(awaitTrialSocket(socket, POLLOUT, ip, port));
  return socket;
}

Result<void> askForOwnName() {
  CCTL_TRY(const Fd socket, connectForTrial(layout::kResolver, layout::kResolverPort, SOCK_DGRAM));
  const std::string query = dnsQueryFor(kTrialHostname);
  CCTL_CHECK(writeAll(socket.get(), query));
  CCTL_CHECK(awaitTrialSocket(socket, POLLIN, layout::kResolver, layout::kResolverPort));
  std::string reply;
  if (receivePending(socket, reply) && classifyDnsReply(query, reply) == DnsReply::kFinal)
    return {};
  return fail(Code::kFailed, "it does not know the container's name");
}

}  // namespace

Result<void> tryNetwork(const std::string& peer_address, int peer_port) {
  if (const Result<void> asked = askForOwnName(); !asked)
    return fail(asked.error().context("its resolver failed"));
  if (peer_address.empty()) return {};
  const Result<Fd> connected = connectForTrial(peer_address, peer_port, SOCK_STREAM);
  if (connected) return {};
  return writeAll(STDOUT_FILENO,
                  fmt::format("{}a container cannot connect to a host that this host reaches ({}); "
                              "check the firewall's rules for forwarding\n",
                              kTrialWarning, connected.error().message));
}

}  // namespace cctl::shim
