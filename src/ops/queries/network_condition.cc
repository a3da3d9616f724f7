#include "ops/queries/network_condition.h"

#include <poll.h>
#include <sys/socket.h>

#include <array>
#include <cerrno>

#include "ops/state/records.h"
#include "transport/tcp_connect.h"
#include "transport/wait.h"

namespace cctl::ops {
namespace {

constexpr Millis kConnectPatience{3'000};
constexpr Millis kAnswerPatience{10'000};
constexpr size_t kStatusLine = 256;

// One test of one address. Its results are empty if the condition holds there.
class AddressTest {
 public:
  AddressTest(Operation& operation, const PlayCondition& condition, std::string address, int port)
      : operation_(operation), condition_(condition), address_(std::move(address)), port_(port) {}

  std::string fromHere() const {
    const auto socket = ssh::connectTcp(address_, port_, AF_UNSPEC, Deadline::in(kConnectPatience),
                                        operation_.cancel);
    if (!socket) return socket.error().message;
    const auto send = [&](std::string_view bytes) -> Result<void> {
      if (::send(socket->get(), bytes.data(), bytes.size(), MSG_NOSIGNAL) != std::ssize(bytes))
        return failErrno(errno, "send");
      return {};
    };
    return ask(send, [&](char* buffer, size_t size, Deadline deadline) -> Result<size_t> {
      for (;;) {
        CCTL_CHECK(ssh::waitFor(socket->get(), POLLIN, deadline, operation_.cancel));
        if (const ssize_t got = ::recv(socket->get(), buffer, size, 0); got >= 0)
          return static_cast<size_t>(got);
        if (errno != EINTR && errno != EAGAIN) return failErrno(errno, "recv");
      }
    });
  }

  // An error means that its sshd has made no connection.
  Result<std::string> fromHost(const HostName& name) const {
    CCTL_CHECK(operation_.inventory().host(name.str()));
    operation_.fleet.begin({name}, Need::kShim);
    CCTL_TRY(const HostConnection* host, operation_.fleet.await(name));
    CCTL_TRY(const auto stream, host->link->openTcp(address_, port_, Deadline::in(kConnectPatience),
                                                    operation_.cancel));
    return ask(
        [&](std::string_view bytes) {
          return stream->write(bytes, Deadline::in(kAnswerPatience), operation_.cancel);
        },
        [&](char* buffer, size_t size, Deadline deadline) {
          return stream->read(buffer, size, deadline, operation_.cancel);
        });
  }

 private:
  std::string ask(const std::function<Result<void>(std::string_view)>& send,
                  const std::function<Result<size_t>(char*, size_t, Deadline)>& receive) const {
    if (condition_.kind == PlayCondition::Kind::kTcp) return {};
    const std::string name = fmt::format("{}:{}", address_, port_);
    if (const auto sent = send(fmt::format(
            "GET {} HTTP/1.0\r\nHost: {}\r\nConnection: close\r\n\r\n", condition_.path, name));
        !sent)
      return sent.error().context(name).message;
    const Deadline deadline = Deadline::in(kAnswerPatience);
    std::string line;
    while (line.size() < kStatusLine && !line.contains('\n')) {
      std::array<char, kStatusLine> bytes{};
      const Result<size_t> got = receive(bytes.data(), bytes.size(), deadline);
      if (!got) return got.error().context(name).message;
      if (*got == 0) break;
      line.append(bytes.data(), *got);
    }
    line = line.substr(0, line.find_first_of("\r\n"));
    if (line.starts_with("HTTP/1.") && line.size() >= 12 &&
        line.substr(9, 3) == std::to_string(condition_.status))
      return {};
    return fmt::format("{}{} answers \"{}\"", name, condition_.path, line);
  }

  Operation& operation_;
  const PlayCondition& condition_;
  const std::string address_;
  const int port_;
};

// A firewall or a private network usually keeps this machine from a port that is not public.
std::string endpointProblem(Operation& operation, const PlayCondition& condition,
                            const Endpoint& endpoint) {
  const AddressTest test(operation, condition, endpoint.address,
                         endpoint.ports.at(condition.address));
  const Manifest* manifest = operation.inventory().findService(endpoint.instance.service);
  if (const Port* port = manifest != nullptr ? manifest->findPort(condition.address) : nullptr;
      port == nullptr || !port->is_public)
    if (const Result<std::string> problem = test.fromHost(endpoint.host)) return *problem;
  return test.fromHere();
}

}  // namespace

Result<std::string> networkProblem(Operation& operation, const PlayCondition& condition) {
  if (!condition.service)
    return AddressTest(operation, condition, condition.address, condition.port).fromHere();
  operation.fleet.begin({operation.inventory().registry_hosts.front()}, Need::kShim);
  CCTL_TRY(ServiceEndpoints published, readEndpoints(operation.registers, *condition.service));
  std::erase_if(published.endpoints,
                [&](const Endpoint& one) { return !one.ports.contains(condition.address); });
  if (published.endpoints.empty())
    return fmt::format("{} has no published endpoint", *condition.service);
  for (const Endpoint& endpoint : published.endpoints)
    if (std::string problem = endpointProblem(operation, condition, endpoint); !problem.empty())
      return problem;
  return std::string();
}

}  // namespace cctl::ops
