#include "shim/container/resolver.h"

#include <arpa/inet.h>

#include "support.h"

namespace cctl::shim {
namespace {

using namespace std::string_literals;

const std::string kQueryHeader = "id\1\0\0\1\0\0\0\0\0\0"s;
const std::string kOwnQuery = kQueryHeader + "\2Db\0\0\1\0\1"s;
const std::string kOtherQuery = kQueryHeader + "\2db\4test\0\0\1\0\1"s;
const DnsNames kTestNames{{"db", ::inet_addr("1.2.3.4")}};

std::string replyWithCode(char code) { return "id\x81"s + code + kOtherQuery.substr(4); }

SocketAddress boundAddressOf(const Fd& socket) {
  SocketAddress address{};
  socklen_t size = sizeof address;
  REQUIRE(::getsockname(socket.get(), &address.any, &size) == 0);
  return address;
}

Fd dnsTestSocket(int type) {
  Fd socket(::socket(AF_INET, type | SOCK_NONBLOCK, 0));
  SocketAddress address = socketAddress("127.0.0.1", 1).value();
  address.v4.sin_port = 0;
  REQUIRE(::bind(socket.get(), &address.any, sizeof address) == 0);
  return socket;
}

Fd dnsTestListener() {
  Fd socket = dnsTestSocket(SOCK_STREAM);
  REQUIRE(::listen(socket.get(), 4) == 0);
  return socket;
}

struct ResolverFixture {
  Fd send(int type, std::string bytes) const {
    Fd client = dnsTestSocket(type);
    const SocketAddress to = boundAddressOf(type == SOCK_DGRAM ? sockets.udp : sockets.tcp);
    REQUIRE((::connect(client.get(), &to.any, sizeof to) == 0 || errno == EINPROGRESS));
    while (!bytes.empty()) REQUIRE(sendPending(client, bytes));
    return client;
  }

  std::string receive(const Fd& socket, size_t size) {
    std::string bytes;
    turnUntil(loop, [&] { return !receivePending(socket, bytes) || bytes.size() >= size; });
    return bytes;
  }

  // Expects kOtherQuery, and sends these datagrams back.
  void answer(const Fd& server, const std::vector<std::string>& replies) {
    std::string query(512, '\0');
    SocketAddress from{};
    socklen_t size = sizeof from;
    ssize_t got = -1;
    turnUntil(loop, [&] {
      if (got < 0) got = ::recvfrom(server.get(), query.data(), query.size(), 0, &from.any, &size);
      return got >= 0;
    });
    CHECK(query.substr(0, static_cast<size_t>(got)) == kOtherQuery);
    for (const std::string& reply : replies)
      ::sendto(server.get(), reply.data(), reply.size(), 0, &from.any, size);
  }

  SystemClock clock;
  EventLoop loop{clock};
  ResolverSockets sockets{dnsTestSocket(SOCK_DGRAM), dnsTestListener()};
  NameServers servers{{}, std::chrono::hours(1)};
  Resolver resolver{loop, sockets, kTestNames, [this] { return servers; }};
};

TEST_CASE("the resolver answers only its own names, in any case and for any type") {
  CHECK(answerDnsQuery(kOwnQuery, kTestNames) ==
        "id\x85\x80\0\1\0\1\0\0\0\0\2Db\0\0\1\0\1\xc0\x0c\0\1\0\1\0\0\2\x58\0\4\1\2\3\4"s);
  CHECK(answerDnsQuery(kQueryHeader + "\2db\0\0\x1c\0\1"s, kTestNames) ==
        "id\x85\x80\0\1\0\0\0\0\0\0\2db\0\0\x1c\0\1"s);
  CHECK_FALSE(answerDnsQuery(kOtherQuery, kTestNames));
  for (size_t size = 0; size < kOwnQuery.size(); ++size)
    CHECK_FALSE(answerDnsQuery(kOwnQuery.substr(0, size), kTestNames));
}

TEST_CASE("resolv.conf is read as the C library reads it") {
  const NameServers servers = parseNameServers(
      "; nameserver 10.0.0.9\nnameserver bad\nnameserver\t10.0.0.1;first\nnameserver fe80::1%7\n"
      "options rotate timeout:2\nnameserver ::1\nnameserver 10.0.0.4\n");
  REQUIRE(servers.addresses.size() == 3);
  CHECK(servers.addresses[0].v4.sin_addr.s_addr == ::inet_addr("10.0.0.1"));
  CHECK(servers.addresses[1].v6.sin6_scope_id == 7);
  CHECK(servers.timeout == Millis(2'000));
  CHECK(parseNameServers("").addresses.at(0).v4.sin_addr.s_addr == ::inet_addr("127.0.0.1"));
}

TEST_CASE_FIXTURE(ResolverFixture,
                  "a query passes a server that refuses, but not one that denies") {
  const Fd refusing = dnsTestSocket(SOCK_DGRAM);
  const Fd denying = dnsTestSocket(SOCK_DGRAM);
  servers.addresses = {boundAddressOf(refusing), boundAddressOf(denying), boundAddressOf(refusing)};
  const Fd client = send(SOCK_DGRAM, kOtherQuery);
  answer(refusing, {replyWithCode(5)});
  answer(denying, {"xx" + replyWithCode(0).substr(2), replyWithCode(3)});
  CHECK(receive(client, 1) == replyWithCode(3));
}

TEST_CASE_FIXTURE(ResolverFixture, "a silent server is passed, and silence ends in SERVFAIL") {
  const Fd first = dnsTestSocket(SOCK_DGRAM);
  const Fd second = dnsTestSocket(SOCK_DGRAM);
  servers = {{boundAddressOf(first), boundAddressOf(second)}, Millis(20)};
  const Fd client = send(SOCK_DGRAM, kOtherQuery);
  answer(first, {});
  answer(second, {});
  CHECK(receive(client, 1) == replyWithCode('\x82'));
}

TEST_CASE_FIXTURE(ResolverFixture, "a silent server delays one lookup, and is first again later") {
  const Fd first = dnsTestSocket(SOCK_DGRAM);
  const Fd second = dnsTestSocket(SOCK_DGRAM);
  const auto look_up_at = [&](const Fd& server) {
    const Fd client = send(SOCK_DGRAM, kOtherQuery);
    answer(server, {replyWithCode(0)});
    CHECK(receive(client, 1) == replyWithCode(0));
  };
  servers = {{boundAddressOf(first), boundAddressOf(second)}, Millis(2'000)};
  look_up_at(second);
  answer(first, {});
  servers.timeout = std::chrono::hours(1);
  look_up_at(second);
  answer(first, {replyWithCode(0)});
  receive(send(SOCK_DGRAM, kOwnQuery), 1);  // the resolver has read that reply by then
  look_up_at(first);
}

TEST_CASE_FIXTURE(ResolverFixture, "one TCP connection carries several queries") {
  const Fd closed = dnsTestSocket(SOCK_STREAM);
  const Fd listener = dnsTestListener();
  servers.addresses = {boundAddressOf(closed), boundAddressOf(listener)};
  const Fd client = send(SOCK_STREAM, frameDnsMessage(kOtherQuery) + frameDnsMessage(kOwnQuery));
  Fd server;
  turnUntil(loop, [&] {
    if (!server) server = Fd(::accept4(listener.get(), nullptr, nullptr, SOCK_NONBLOCK));
    return server.valid();
  });
  CHECK(receive(server, kOtherQuery.size() + 2) == frameDnsMessage(kOtherQuery));
  const std::string large = frameDnsMessage(replyWithCode(0) + std::string(20'000, 'x'));
  REQUIRE(writeAll(server.get(), large));
  const std::string both =
      large + frameDnsMessage(answerDnsQuery(kOwnQuery, kTestNames).value_or(""));
  CHECK(receive(client, both.size()) == both);
}

}  // namespace
}  // namespace cctl::shim
