// The forwarder's decisions, and one route on real loopback sockets with a manual clock.
#include <poll.h>
#include <sys/socket.h>

#include <array>

#include "shim/decide/link_check.h"
#include "shim/discovery/view_text.h"
#include "shim/forward/route.h"
#include "shim/forward/tcp_options.h"
#include "shim/links/link_rules.h"
#include "shim/os/socket_address.h"
#include "support.h"

namespace cctl::shim::forward_test {
namespace {

using namespace std::chrono_literals;
using protocol::TcpAddress;

const SteadyTime kNow = ManualClock().steady();

std::optional<BackendUse> pickFrom(Balancer& balancer, SteadyTime now = kNow) {
  return balancer.pick(balancer.mark(), {}, now);
}

TEST_CASE("balancer: the fewest connections win, and equals take turns") {
  Balancer balancer;
  balancer.setReady({{"a", 1}, {"b", 1}, {"c", 1}});
  const auto held = pickFrom(balancer);
  std::string order = (*held)->address.ip;
  for (int i = 0; i < 4; ++i) order += (*pickFrom(balancer))->address.ip;
  CHECK(order == "abcbc");
}

TEST_CASE("balancer: a refusal counts only until the next round") {
  Balancer balancer;
  balancer.setReady({{"a", 1}});
  const uint64_t round = balancer.mark();
  balancer.record(**pickFrom(balancer), DialOutcome::kRefused, kNow);
  CHECK_FALSE(balancer.pick(round, {}, kNow));
  CHECK(pickFrom(balancer));
}

TEST_CASE("balancer: a silent endpoint is avoided, and then tried by one connection") {
  Balancer balancer;
  balancer.setReady({{"silent", 1}, {"busy", 1}});
  balancer.record(**pickFrom(balancer), DialOutcome::kSilent, kNow);
  const auto held = pickFrom(balancer);
  const SteadyTime later = kNow + Balancer::kAvoidFor;
  CHECK((*pickFrom(balancer, later - 1ms))->address.ip == "busy");
  Backend& trial = **pickFrom(balancer, later);
  CHECK(trial.address.ip == "silent");
  CHECK((*pickFrom(balancer, later))->address.ip == "busy");
  balancer.record(trial, DialOutcome::kAccepted, later);
  CHECK((*pickFrom(balancer, later))->address.ip == "silent");
}

TEST_CASE("balancer: a parallel attempt prefers another host") {
  Balancer balancer;
  balancer.setReady({{"a", 1}, {"a", 2}, {"b", 1}});
  const auto first = pickFrom(balancer);
  const std::array<const Backend*, 1> dialing{&**first};
  CHECK((*balancer.pick(0, dialing, kNow))->address.ip == "b");
}

TEST_CASE("balancer: an endpoint that returns still has its connections") {
  Balancer balancer;
  balancer.setReady({{"a", 1}});
  const auto held = pickFrom(balancer);
  balancer.setReady({});
  CHECK_FALSE((*held)->ready);
  CHECK_FALSE(pickFrom(balancer));
  balancer.setReady({{"a", 1}});
  CHECK((*held)->ready);
  CHECK((*pickFrom(balancer))->connections == 2);
}

TEST_CASE("links: only ready endpoints with the port and the instance are used") {
  const auto endpoint = [](int index, const char* state, const char* port) {
    return fmt::format(
        R"({{"instance":"db/{0}","host":"h{0}","address":"10.0.0.{0}","version":"1","state":"{1}",)"
        R"("ports":{{"{2}":7}}}})",
        index, state, port);
  };
  const std::string list = fmt::format(
      "[{},{},{},{},{}]", endpoint(0, "ready", "sql"), endpoint(1, "draining", "sql"),
      endpoint(2, "unhealthy", "sql"), endpoint(3, "ready", "other"), endpoint(4, "ready", "sql"));
  protocol::Link link{"app", "db", "db", "sql"};
  const auto ready_on = [&](const char* host) {
    std::vector<TcpAddress> addresses;
    for (const Destination& one : readyDestinations(link, host, parseShownEndpoints(list)))
      addresses.push_back(one.address);
    return addresses;
  };
  CHECK(ready_on("h0") == std::vector<TcpAddress>{{"10.0.0.0", 7}, {"10.0.0.4", 7}});
  link.to_loopback = true;
  CHECK(ready_on("h0") == std::vector<TcpAddress>{{"127.0.0.1", 7, "10.0.0.0"}});
  CHECK(ready_on("h2").empty());
  link.instance = 4;
  CHECK(ready_on("h9") == std::vector<TcpAddress>{{"10.0.0.4", 7}});
}

TEST_CASE("links: a degraded instance keeps the clients that can reach no other") {
  std::vector<Endpoint> list;
  for (const int index : {0, 1})
    list.push_back({{ServiceName("db"), index},
                    HostName(fmt::format("h{}", index)),
                    fmt::format("10.0.0.{}", index),
                    {{"sql", 7}},
                    Version("1")});
  list[0].state = EndpointState::kUnhealthy;
  list[0].degraded = true;
  protocol::Link link{"app", "db", "db", "sql"};
  const auto chosen = [&] {
    std::string hosts;
    for (const Destination& one : readyDestinations(link, "h0", list)) hosts += one.host.str();
    return hosts;
  };
  CHECK(chosen() == "h1");
  SUBCASE("a local port") { link.to_loopback = true; }
  SUBCASE("one instance") { link.instance = 0; }
  CHECK(chosen() == "h0");
  list[0].degraded = false;
  CHECK(chosen().empty());
}

TEST_CASE("links: clients with one connection each spread over the instances") {
  constexpr int kSeeds = 100;
  int busiest_in_all = 0;
  for (int seed = 0; seed < kSeeds; ++seed) {
    std::map<int, int> clients;  // by port
    for (int host = 0; host < 12; ++host) {
      std::vector<Destination> destinations;
      for (int index = 0; index < 4; ++index)
        destinations.push_back({{ServiceName("api"), index}, HostName("h"), {"10.0.0.1", index}});
      sortByPreference({"app", "api", "api", "main"}, fmt::format("dc{}-host{}", seed, host),
                       destinations);
      std::vector<TcpAddress> ready;
      for (const Destination& one : destinations) ready.push_back(one.address);
      Balancer balancer;
      balancer.setReady(ready);
      ++clients[(*pickFrom(balancer))->address.port];
    }
    int busiest = 0;
    for (const auto& [port, count] : clients) busiest = std::max(busiest, count);
    busiest_in_all += busiest;
  }
  CHECK(busiest_in_all <= 6 * kSeeds);
}

TEST_CASE("links: generations share a link with the longest wait, and bad links are refused") {
  const protocol::Link link{"app", "db", "db", "sql", {}, 5s, 21000};
  protocol::Link other = link;
  other.wait = 9s;
  CHECK(mergeLinks({link, other, link}) == std::map<int, protocol::Link>{{21000, other}});
  CHECK(checkLink(link));
  other.target = "../db";
  CHECK_FALSE(checkLink(other));
}

// A loopback socket that refuses connections until it listens.
struct Server {
  Server() {
    SocketAddress any = socketAddress("127.0.0.1", 1).value();
    any.v4.sin_port = 0;
    REQUIRE(::bind(socket.get(), &any.any, sizeof any) == 0);
    address = {"127.0.0.1", std::stoi(localEndOf(socket.get()).substr(10))};
  }
  void listen(int backlog = 16) const { REQUIRE(::listen(socket.get(), backlog) == 0); }
  Fd connect() const {
    Fd client(::socket(AF_INET, SOCK_STREAM, 0));
    const SocketAddress to = socketAddress(address.ip, address.port).value();
    REQUIRE(::connect(client.get(), &to.any, sizeof to) == 0);
    return client;
  }

  Fd socket{::socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK, 0)};
  TcpAddress address;
};

bool hasInput(const Fd& socket) {
  pollfd waiting{socket.get(), POLLIN, 0};
  return ::poll(&waiting, 1, 0) > 0;
}

void sendText(const Fd& socket, std::string_view text) { REQUIRE(writeAll(socket.get(), text)); }

struct Bench {
  explicit Bench(std::vector<TcpAddress> ready) {
    front.listen();
    route.listenOn(Fd(::dup(front.socket.get())));
    publish(std::move(ready));
  }
  void publish(std::vector<TcpAddress> ready) { route.update({link, std::move(ready)}); }
  void pass(Millis time) {
    clock.advance(time);
    loop.turn(0ms);
  }
  // Returns once the route has accepted the connection.
  Fd connect() {
    Fd client = front.connect();
    turnUntil(loop, [&] { return !hasInput(front.socket); });
    return client;
  }
  Fd acceptAt(const Server& server) {
    turnUntil(loop, [&] { return hasInput(server.socket) && route.counts().waiting == 0; });
    return Fd(::accept(server.socket.get(), nullptr, nullptr));
  }
  // The next bytes, or "FIN" or "RST".
  std::string next(const Fd& socket) {
    turnUntil(loop, [&] { return hasInput(socket); });
    std::string bytes(1 << 16, '\0');
    const ssize_t got = ::recv(socket.get(), bytes.data(), bytes.size(), MSG_DONTWAIT);
    if (got <= 0) return got == 0 ? "FIN" : errno == ECONNRESET ? "RST" : "nothing";
    return bytes.substr(0, static_cast<size_t>(got));
  }

  protocol::Link link;
  ManualClock clock;
  EventLoop loop{clock};
  std::array<char, 4096> scratch{};
  RouteResources shared{loop, scratch, 3, 2};
  Route route{shared};
  Server front;
};

TEST_CASE("route: a server speaks first, and answers a half-closed client") {
  const Server server;
  server.listen();
  Bench bench({server.address});
  const Fd client = bench.connect();
  Fd accepted = bench.acceptAt(server);
  sendText(accepted, "hello");
  CHECK(bench.next(client) == "hello");
  sendText(client, "question");
  ::shutdown(client.get(), SHUT_WR);
  CHECK(bench.next(accepted) == "question");
  CHECK(bench.next(accepted) == "FIN");
  sendText(accepted, "answer");
  accepted.reset();
  CHECK(bench.next(client) == "answer");
  CHECK(bench.next(client) == "FIN");
  CHECK(bench.shared.connections == 0);
}

TEST_CASE("route: an ended container's last bytes arrive, and its connection does not linger") {
  const Server server;
  const Server entrance;
  server.listen();
  entrance.listen();
  Bench bench({server.address});
  const auto container = std::make_shared<ClientContainer>();
  bench.route.addEntrance(container, Fd(::dup(entrance.socket.get())));
  const Fd client = entrance.connect();
  sendText(client, "last");
  ::shutdown(client.get(), SHUT_WR);
  SUBCASE("it was accepted") {
    turnUntil(bench.loop, [&] { return bench.route.counts().open == 1; });
  }
  SUBCASE("it was not accepted yet") {
    pollfd waiting{entrance.socket.get(), POLLIN, 0};
    REQUIRE(::poll(&waiting, 1, 30'000) == 1);
  }
  container->has_ended = true;
  bench.route.removeEntrance(container);
  const Fd accepted = bench.acceptAt(server);
  CHECK(bench.next(accepted) == "last");
  CHECK(bench.next(accepted) == "FIN");
  bench.pass(Route::kCheckEvery);
  turnUntil(bench.loop, [&] { return bench.shared.connections == 0; });
}

TEST_CASE("route: a reset is passed on as a reset, after the last bytes") {
  const Server server;
  server.listen();
  Bench bench({server.address});
  const Fd client = bench.connect();
  Fd accepted = bench.acceptAt(server);
  sendText(accepted, "too many clients");
  resetOnClose(accepted);
  accepted.reset();
  CHECK(bench.next(client) == "too many clients");
  CHECK(bench.next(client) == "RST");
}

TEST_CASE("route: a receiver that does not read holds back the sender, and loses nothing") {
  const Server server;
  server.listen();
  Bench bench({server.address});
  const Fd client = bench.connect();
  const Fd accepted = bench.acceptAt(server);
  std::string sent;
  for (int refusals = 0; refusals < 20; bench.loop.turn(0ms)) {
    const std::string block = fmt::format("{:-<50021}", sent.size());
    const ssize_t put = ::send(client.get(), block.data(), block.size(), MSG_DONTWAIT);
    refusals = put < 0 ? refusals + 1 : 0;
    if (put > 0) sent.append(block, 0, static_cast<size_t>(put));
    REQUIRE(sent.size() < (256U << 20));
  }
  ::shutdown(client.get(), SHUT_WR);
  std::string received;
  for (std::string part; received.size() <= sent.size() && (part = bench.next(accepted)) != "FIN";)
    received += part;
  CHECK((received == sent));
}

TEST_CASE("route: the next endpoint is tried at once after a refusal") {
  const Server refusing;
  const Server server;
  server.listen();
  Bench bench({refusing.address, server.address});
  const Fd client = bench.connect();
  sendText(client, "once");
  CHECK(bench.next(bench.acceptAt(server)) == "once");
}

TEST_CASE("route: the next endpoint is tried after 200 ms of silence, and then first") {
  const Server silent;
  silent.listen(0);
  const Fd fills_its_queue = silent.connect();
  const Server server;
  server.listen();
  Bench bench({silent.address, server.address});
  turnUntil(bench.loop, [&] { return hasInput(silent.socket); });
  const Fd first = bench.connect();
  sendText(first, "once");
  bench.pass(199ms);
  CHECK_FALSE(hasInput(server.socket));
  bench.pass(1ms);
  const Fd accepted = bench.acceptAt(server);
  CHECK(bench.next(accepted) == "once");
  const Fd second = bench.connect();
  CHECK(bench.acceptAt(server));
}

TEST_CASE("route: a connection waits until an endpoint is published and accepts") {
  const Server server;
  Bench bench({});
  const Fd client = bench.connect();
  sendText(client, "early");
  bench.pass(10s);
  bench.publish({server.address});
  bench.pass(0ms);
  CHECK(bench.route.counts().waiting == 1);
  server.listen();
  bench.pass(Dialer::kLongestPause);
  CHECK(bench.next(bench.acceptAt(server)) == "early");
  CHECK(bench.route.counts().failed == 0);
}

TEST_CASE("route: by default, connections wait once for each outage") {
  const Server server;
  Bench bench({});
  bench.link.waits_once = true;
  SUBCASE("no endpoint is published") { bench.publish({}); }
  SUBCASE("the endpoint refuses") { bench.publish({server.address}); }
  const Fd first = bench.connect();
  bench.pass(20s);
  const Fd second = bench.connect();
  bench.pass(10s);
  CHECK(bench.next(first) == "RST");
  CHECK(bench.next(second) == "RST");
  CHECK(bench.next(bench.connect()) == "RST");

  server.listen();
  bench.publish({server.address});
  const Fd served = bench.connect();
  CHECK(bench.acceptAt(server));
  bench.publish({});
  const Fd waiting = bench.connect();
  bench.pass(29s);
  CHECK(bench.route.counts().waiting == 1);
}

TEST_CASE("route: no connection waits for a stopped service") {
  Bench bench({});
  const Fd early = bench.connect();
  bench.pass(1s);
  bench.route.update({.link = bench.link, .stopped = true});
  CHECK(bench.next(early) == "RST");
  CHECK(bench.next(bench.connect()) == "RST");
  bench.publish({});
  const Fd later = bench.connect();
  bench.pass(1s);
  CHECK(bench.route.counts().waiting == 1);
}

TEST_CASE("outage: a failure of long ago does not shorten the wait for a published endpoint") {
  LinkOutage outage;
  outage.onEndpoints(true, true, 30s, kNow);
  CHECK(outage.onConnection(30s, kNow) == 30s);
  outage.onDialed(false, kNow + 30s);
  CHECK(outage.onConnection(30s, kNow + 40s) == 0s);
  CHECK(outage.onConnection(30s, kNow + 1h) == 30s);
}

TEST_CASE("route: connections are reset after `wait`, and beyond the limit at once") {
  Bench bench({});
  const std::array clients{bench.connect(), bench.connect(), bench.connect()};
  CHECK(bench.next(clients[2]) == "RST");
  bench.pass(29'999ms);
  CHECK(bench.route.counts().waiting == 2);
  bench.pass(1ms);
  CHECK(bench.next(clients[0]) == "RST");
  CHECK(bench.route.counts().failed == 3);
  CHECK(bench.shared.connections == 0);
}

TEST_CASE("route: open connections count against the forwarder's limit") {
  const Server server;
  server.listen();
  Bench bench({server.address});
  std::vector<Fd> held;
  while (held.size() < 2 * bench.shared.most_connections) {
    held.push_back(bench.connect());
    held.push_back(bench.acceptAt(server));
  }
  CHECK(bench.next(bench.connect()) == "RST");
}

TEST_CASE("route: a withdrawn endpoint keeps its connections, and gets no new ones") {
  const Server old;
  const Server fresh;
  old.listen();
  fresh.listen();
  Bench bench({old.address});
  const Fd client = bench.connect();
  const Fd accepted = bench.acceptAt(old);
  bench.publish({fresh.address});
  const Fd second = bench.connect();
  CHECK(bench.acceptAt(fresh));
  bench.pass(1min);
  sendText(client, "still here");
  CHECK(bench.next(accepted) == "still here");
  CHECK_FALSE(hasInput(old.socket));
}

}  // namespace
}  // namespace cctl::shim::forward_test
