// Ports that the shim keeps for services, against an ordinary server that wants them too.
#include "shim/supervise/sockets.h"

#include <netinet/in.h>
#include <sys/socket.h>
#include <unistd.h>

#include "support.h"
#include "unit/reserved_port.h"

namespace cctl::shim {
namespace {

const Sockets::Key kKey{{"svc", 0}, "main"};

sockaddr_in address(int port) {
  sockaddr_in any{};
  any.sin_family = AF_INET;
  any.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  any.sin_port = htons(static_cast<uint16_t>(port));
  return any;
}

// Binds and listens as servers do. Invalid: it did not get the port.
Fd serve(int port) {
  Fd server(::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0));
  const int on = 1;
  ::setsockopt(server.get(), SOL_SOCKET, SO_REUSEADDR, &on, sizeof on);
  const sockaddr_in name = address(port);
  if (::bind(server.get(), reinterpret_cast<const sockaddr*>(&name), sizeof name) != 0 ||
      ::listen(server.get(), 10) != 0)
    server.reset();
  return server;
}

Fd connectTo(int port) {
  Fd client(::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0));
  const sockaddr_in name = address(port);
  if (::connect(client.get(), reinterpret_cast<const sockaddr*>(&name), sizeof name) != 0)
    client.reset();
  return client;
}

// A connection that the server's side ends first: the port remembers it for a minute (TIME_WAIT).
void serveOne(int listener, int port) {
  const Fd client = connectTo(port);
  REQUIRE(client);
  Fd(::accept(listener, nullptr, nullptr)).reset();
  char byte = 0;
  CHECK(::read(client.get(), &byte, 1) == 0);
}

TEST_CASE(
    "sockets: nobody else gets a port that is kept for a service, whether it listens or not") {
  FdStore fds{Fd(), Fd()};
  Sockets sockets(fds);
  const int port = cctl::test::reservedPort();
  REQUIRE(sockets.bind(kKey, port));
  CHECK_FALSE(serve(port));
  CHECK_FALSE(connectTo(port));
  for (int i = 0; i < 2; ++i) {  // a service that is stopped, and started again
    const auto listener = sockets.listen(kKey, port);
    REQUIRE(listener);
    serveOne(*listener, port);
    CHECK_FALSE(serve(port));
    sockets.quiet(kKey);
    CHECK_FALSE(connectTo(port));
    CHECK_FALSE(serve(port));
  }
  // Bound anew beside what is left of those connections.
  sockets.release(kKey);
  REQUIRE(sockets.bind(kKey, port));
  CHECK_FALSE(serve(port));
  const auto listener = sockets.listen(kKey, port);
  REQUIRE(listener);
  serveOne(*listener, port);
  sockets.release(kKey);
  CHECK(serve(port));
  CHECK(sockets.bind(kKey, port));
}

TEST_CASE("sockets: one that a newer generation binds itself makes way, but not while it listens") {
  FdStore fds{Fd(), Fd()};
  Sockets sockets(fds);
  const int port = cctl::test::reservedPort();
  REQUIRE(sockets.listen(kKey, port));
  sockets.makeWay(kKey.first, port);
  CHECK(connectTo(port));
  sockets.quiet(kKey);
  sockets.makeWay({"other", 0}, port);
  CHECK_FALSE(serve(port));
  sockets.makeWay(kKey.first, port);
  CHECK(serve(port));
  // A port that has got another name.
  REQUIRE(sockets.bind(kKey, port));
  CHECK(sockets.bind({kKey.first, "http"}, port));
  CHECK(sockets.namesOf(kKey.first) == std::vector<std::string>{"http"});
}

TEST_CASE("sockets: a port that somebody serves is refused") {
  FdStore fds{Fd(), Fd()};
  Sockets sockets(fds);
  const int port = cctl::test::reservedPort();
  const Fd server = serve(port);
  REQUIRE(server);
  CHECK_FALSE(sockets.bind(kKey, port));
}

}  // namespace
}  // namespace cctl::shim
