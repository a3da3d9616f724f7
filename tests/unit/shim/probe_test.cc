#include "shim/supervise/probe.h"

#include <arpa/inet.h>
#include <doctest/doctest.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/fd.h"
#include "shim/links/reach_watch.h"
#include "shim/supervise/patient_liveness.h"

using namespace cctl;
using namespace cctl::shim;

namespace {

// A port of this machine that somebody listens at.
struct Listener {
  Fd socket{::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0)};
  int port = 0;

  Listener() {
    sockaddr_in address{};
    address.sin_family = AF_INET;
    address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    socklen_t length = sizeof address;
    auto* raw = reinterpret_cast<sockaddr*>(&address);
    REQUIRE(::bind(socket.get(), raw, length) == 0);
    REQUIRE(::listen(socket.get(), 4) == 0);
    REQUIRE(::getsockname(socket.get(), raw, &length) == 0);
    port = ntohs(address.sin_port);
  }
  Fd accept() const { return Fd(::accept(socket.get(), nullptr, nullptr)); }
};

ProbeTarget targetAt(const Listener& listener, protocol::ProbeKind kind) {
  ProbeTarget target;
  target.probe.kind = kind;
  target.probe.path = "/";
  target.addresses = {"127.0.0.1"};
  target.port = listener.port;
  return target;
}

// How often the loop is woken until a timer ends its rest.
int turnsOfRest(EventLoop& loop) {
  bool over = false;
  int turns = 0;
  const Timer rest = loop.after(Millis(30), [&] { over = true; });
  while (!over) {
    loop.turn(Millis(1000));
    ++turns;
  }
  return turns;
}

}  // namespace

TEST_CASE("an attempt that was answered leaves the loop alone, for as long as it is kept") {
  const SystemClock clock;
  EventLoop loop(clock);
  const Listener listener;
  std::string answer;
  const auto done = [&](Verdict verdict, std::string text) {
    answer = (verdict == Verdict::kGood ? "+" : "-") + text;
  };
  std::unique_ptr<ProbeAttempt> attempt;
  SUBCASE("tcp") {
    attempt = ProbeAttempt::begin(loop, targetAt(listener, protocol::ProbeKind::kTcp), done);
    while (answer.empty()) loop.turn(Millis(1000));
    CHECK(answer == "+connected");
    CHECK(turnsOfRest(loop) < 10);
  }
  SUBCASE("http") {
    for (const auto& [text, told] :
         {std::pair("HTTP/1.1 200 OK", "+HTTP/1.1 200 OK"),
          std::pair("HTTP/1.1 503 Busy", "-HTTP/1.1 503 Busy: no database")}) {
      answer.clear();
      attempt = ProbeAttempt::begin(loop, targetAt(listener, protocol::ProbeKind::kHttp), done);
      loop.turn(Millis(1000));  // it connects: who listens need not accept for that
      {
        const Fd server = listener.accept();
        const std::string whole =
            std::string(text) + "\r\nSet-Cookie: token=1\r\n\r\nno database\n";
        REQUIRE(::write(server.get(), whole.data(), whole.size()) ==
                static_cast<ssize_t>(whole.size()));
        ::shutdown(server.get(), SHUT_WR);
        while (answer.empty()) loop.turn(Millis(1000));
        CHECK(answer == told);
        CHECK(turnsOfRest(loop) < 10);
      }
    }
  }
}

TEST_CASE("who refuses and keeps the connection open is not said to have given no answer") {
  const SystemClock clock;
  EventLoop loop(clock);
  const Listener listener;
  ProbeTarget target = targetAt(listener, protocol::ProbeKind::kHttp);
  target.attempt_timeout = Millis(1'000);
  std::string answer;
  const auto attempt = ProbeAttempt::begin(
      loop, target, [&](Verdict, std::string text) { answer = std::move(text); });
  loop.turn(Millis(1000));
  const Fd server = listener.accept();
  REQUIRE(::write(server.get(), "HTTP/1.1 503 Busy\r\n\r\nno database", 32) == 32);
  while (answer.empty()) loop.turn(Millis(1000));
  CHECK(answer == "HTTP/1.1 503 Busy: no database");
}

TEST_CASE("on a port that others have, too, only who was asked for counts") {
  const SystemClock clock;
  EventLoop loop(clock);
  const Listener listener;
  ProbeTarget target = targetAt(listener, protocol::ProbeKind::kTcp);
  target.attempt_timeout = Millis(1'000);
  std::vector<Taker> takers;
  std::vector<int> asked;
  target.taker = [&](const std::string& address, int port) {
    CHECK(address == "127.0.0.1");
    asked.push_back(port);
    return takers[std::min(asked.size(), takers.size()) - 1];
  };
  std::optional<Verdict> verdict;
  const auto judge = [&] {
    const auto attempt = ProbeAttempt::begin(
        loop, target, [&](Verdict seen, const std::string&) { verdict = seen; });
    while (!verdict) loop.turn(Millis(1000));
    return *verdict;
  };
  SUBCASE("it comes to take one") {
    target.attempt_timeout = Millis(60'000);
    takers = {Taker::kNobodyYet, Taker::kAnother, Taker::kService};
    CHECK(judge() == Verdict::kGood);
    REQUIRE(asked.size() == 3);
    CHECK(asked[0] == asked[1]);
    CHECK(asked[1] != asked[2]);  // what another has taken is given up
  }
  SUBCASE("others take them all") {
    takers = {Taker::kAnother};
    CHECK(judge() == Verdict::kUnheard);
  }
  SUBCASE("others took one, and nobody the next before the time was up") {
    takers = {Taker::kAnother, Taker::kNobodyYet};
    CHECK(judge() == Verdict::kUnheard);
  }
  SUBCASE("nobody takes any") {
    takers = {Taker::kNobodyYet};
    CHECK(judge() == Verdict::kBad);
  }
}

TEST_CASE("a check that cannot be begun says nothing of the service, one that fails does") {
  const SystemClock clock;
  EventLoop loop(clock);
  ProbeTarget target;
  target.command = [&](std::optional<Millis>, Command::Done done) {
    return startTool(loop, {"/nowhere/check"}, "", Millis(60'000), std::move(done));
  };
  target.addresses = {"127.0.0.1"};
  target.port = 1;  // nobody listens there
  SUBCASE("a command") { target.probe.kind = protocol::ProbeKind::kExec; }
  SUBCASE("a connection") { target.probe.kind = protocol::ProbeKind::kTcp; }
  std::optional<Verdict> verdict;
  const auto attempt =
      ProbeAttempt::begin(loop, target, [&](Verdict seen, const std::string&) { verdict = seen; });
  rlimit before{};
  REQUIRE(::getrlimit(RLIMIT_NOFILE, &before) == 0);
  Verdict expected = Verdict::kBad;
  SUBCASE("there is room") {}
  SUBCASE("every descriptor is taken") {
    const Fd last(::dup(0));
    const rlimit none{static_cast<rlim_t>(last.get()), before.rlim_max};
    REQUIRE(::setrlimit(RLIMIT_NOFILE, &none) == 0);
    expected = Verdict::kUnheard;
  }
  while (!verdict) loop.turn(Millis(1000));
  ::setrlimit(RLIMIT_NOFILE, &before);
  CHECK(*verdict == expected);
}

TEST_CASE("default liveness: a silent server is unhealthy unless it works off its accept queue") {
  for (const bool is_busy : {false, true}) {
    const Listener listener;
    ManualClock clock;
    EventLoop loop(clock);
    uint64_t inode = 0;
    const auto read_queue = [&] { return AcceptQueue{5, {}, {is_busy ? ++inode : inode}}; };
    bool is_healthy = true;
    const PatientLiveness liveness(loop, targetAt(listener, protocol::ProbeKind::kHttp), {},
                                   read_queue,
                                   [&](bool healthy, const std::string&) { is_healthy = healthy; });
    for (int second = 1; second <= 300; ++second) {
      clock.advance(Millis(1'000));
      loop.turn(Millis(0));
      if (second < 35 || second > 40) REQUIRE(is_healthy == (is_busy || second < 35));
    }
  }
}

TEST_CASE("an accept queue that only grows, or that is empty, shows no work") {
  const AcceptQueue before{2, {"a", "b"}, {7}};
  CHECK_FALSE(isWorkingOff(before, {6, {"c", "d", "e", "f"}, {7}}));
  CHECK_FALSE(isWorkingOff(before, {0, {}, {7, 8, 9}}));
  CHECK(isWorkingOff(before, {3, {"d", "e", "f"}, {8}}));
  CHECK(isWorkingOff({90, {"a"}, {}}, {80, {"b"}, {}}));
}

TEST_CASE("a pool of threads works while it reads requests that have waited") {
  const AcceptQueue before{.accepted = {1, 2, 3}, .unread = {2, 3}};
  CHECK(isWorkingOff(before, {.accepted = {2, 3}, .unread = {3}}));
  CHECK_FALSE(isWorkingOff(before, {.accepted = {1, 3, 4}, .unread = {3, 4}}));
}

TEST_CASE("an endpoint whose accept queue has filled is not blocked at once") {
  const Listener listener;
  REQUIRE(::listen(listener.socket.get(), 0) == 0);
  ManualClock clock;
  EventLoop loop(clock);
  ReachWatch reach(loop, [](const std::string&, bool, const std::string&) {});
  const auto trials =
      reach.watch("web", {{{}, {}, {"127.0.0.1", listener.port}}}, ReachWatch::When::kRegularly);
  const auto blocked_after = [&](int seconds) {
    for (int tenths = 0; tenths < 10 * seconds; ++tenths) {
      clock.advance(Millis(100));
      loop.turn(Millis(0));
    }
    return !reach.blocked("web").empty();
  };
  CHECK_FALSE(blocked_after(45));
  CHECK(blocked_after(45));
}
