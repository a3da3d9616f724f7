// The same scenarios for the C++ and the C interface, with a fake clock and fixed seeds.
// tests/e2e/naming/balancer/Scenarios.java has them for Java.
#include "clusterctl/balancer.h"

#include <doctest/doctest.h>

#include <array>
#include <atomic>
#include <chrono>
#include <cstdint>
#include <map>
#include <memory>
#include <set>
#include <stdexcept>
#include <thread>
#include <utility>
#include <vector>

#include "clusterctl/balancer_c.h"

extern "C" int port_that_answers_from_c(int answering_port);

namespace balancer_test {

using clusterctl::Balancer;
using clusterctl::EndpointState;
using std::chrono::milliseconds;

// A test knows an endpoint by its port. next() returns 0 for none.
using Ports = std::vector<std::uint16_t>;

std::vector<clusterctl::Endpoint> endpointsAt(const Ports& ports, EndpointState state) {
  std::vector<clusterctl::Endpoint> list;
  for (const auto port : ports) list.push_back({"", "", "10.0.0.1", {{"main", port}}, "", state});
  return list;
}

struct InCxx {
  struct Call {
    Balancer::Call call;
    int next() {
      const clusterctl::Endpoint* endpoint = call.next();
      return endpoint == nullptr ? 0 : endpoint->port();
    }
    void report(bool succeeded) { call.report(succeeded); }
  };

  explicit InCxx(std::uint64_t seed)
      : balancer({.seed = seed, .clock = [this] {
                    return std::chrono::steady_clock::time_point(milliseconds(now));
                  }}) {}
  void update(const Ports& ports, EndpointState state = EndpointState::kReady) {
    balancer.update(endpointsAt(ports, state));
  }
  Call newCall() { return {balancer.newCall()}; }

  std::int64_t now = 0;
  Balancer balancer;
};

struct InC {
  struct Call {
    std::shared_ptr<clusterctl_call> call;
    int next() {
      const clusterctl_endpoint* endpoint = clusterctl_call_next(call.get());
      return endpoint == nullptr ? 0 : clusterctl_endpoint_port(endpoint, "main");
    }
    void report(bool succeeded) { clusterctl_call_report(call.get(), succeeded ? 1 : 0); }
  };

  explicit InC(std::uint64_t seed) {
    clusterctl_balancer_options options{};
    options.seed = seed;
    options.clock_ms = [](void* context) { return *static_cast<std::int64_t*>(context); };
    options.clock_context = &now;
    balancer.reset(clusterctl_balancer_open(&options), clusterctl_balancer_close);
  }
  void update(const Ports& ports, EndpointState state = EndpointState::kReady) {
    std::vector<clusterctl_port> named;
    for (const auto port : ports) named.push_back({"main", port});
    std::vector<clusterctl_endpoint> list;
    for (const auto& port : named)
      list.push_back({nullptr, nullptr, "10.0.0.1", nullptr, static_cast<int>(state), &port, 1});
    REQUIRE(clusterctl_balancer_update(balancer.get(), list.data(), list.size()) == 0);
  }
  Call newCall() { return {{clusterctl_call_open(balancer.get()), clusterctl_call_close}}; }

  std::int64_t now = 0;
  std::shared_ptr<clusterctl_balancer> balancer;
};

// Makes calls one after another, `pause` ms apart. Returns the attempts by port.
template <typename Client>
std::map<int, int> callInTurn(Client& client, int calls, int pause, int dead = 0) {
  std::map<int, int> attempts;
  for (int i = 0; i < calls; ++i, client.now += pause) {
    auto call = client.newCall();
    while (const int port = call.next()) {
      ++attempts[port];
      call.report(port != dead);
    }
  }
  return attempts;
}

// Returns a call that is in progress at `port`.
template <typename Client>
typename Client::Call callAt(Client& client, int port) {
  for (int i = 0; i < 1000; ++i) {
    auto call = client.newCall();
    if (call.next() == port) return call;
    call.report(true);
  }
  throw std::runtime_error("the port gets no calls");
}

void checkEqualShares(const std::map<int, int>& attempts, int calls) {
  CHECK(attempts.size() == 3);
  for (const auto& share : attempts) {
    CHECK(share.second >= calls * 30 / 100);
    CHECK(share.second <= calls * 37 / 100);
  }
}

TEST_CASE_TEMPLATE("balancer: equal instances get equal shares", Client, InCxx, InC) {
  for (std::uint64_t seed = 1; seed <= 3; ++seed) {
    Client client(seed);
    client.update({1, 2, 3, 3});
    checkEqualShares(callInTurn(client, 3000, 1), 3000);
  }
}

TEST_CASE_TEMPLATE("balancer: a slow instance gets under a fifth", Client, InCxx, InC) {
  Client client(1);
  client.update({1, 2, 3});
  std::array<std::pair<std::int64_t, typename Client::Call>, 8> callers{};
  int all = 0, slow = 0;
  for (; client.now < 1000; ++client.now) {
    for (auto& [end, call] : callers) {
      if (end > client.now) continue;
      call.report(true);
      call = client.newCall();
      const bool is_slow = call.next() == 1;
      end = client.now + (is_slow ? 10 : 1);
      ++all;
      if (is_slow) ++slow;
    }
  }
  CHECK(slow > 0);
  CHECK(slow < all / 5);
}

TEST_CASE_TEMPLATE("balancer: an instance that returns has its share in 30 s", Client, InCxx, InC) {
  Client client(1);
  client.update({1, 2, 3});
  CHECK(callInTurn(client, 6000, 50, 1)[1] < 40);
  callInTurn(client, 600, 50);
  checkEqualShares(callInTurn(client, 3000, 1), 3000);
}

TEST_CASE_TEMPLATE("balancer: the avoidance grows, and a success resets it", Client, InCxx, InC) {
  Client client(1);
  client.update({1, 2});
  for (int round = 0; round < 2; ++round) {
    for (const int seconds : {1, 2, 4, 8, 10, 10}) {
      callAt(client, 1).report(false);
      client.now += seconds * 1000 - 1;
      CHECK(callInTurn(client, 50, 0)[1] == 0);
      ++client.now;
    }
    auto probe = callAt(client, 1);
    auto busy = callAt(client, 2);
    CHECK(callInTurn(client, 50, 1000)[1] == 0);
    probe.report(true);
    busy.report(true);
  }
}

TEST_CASE_TEMPLATE("balancer: only scattered errors are forgiven", Client, InCxx, InC) {
  Client client(1);
  client.update({1, 2, 3});
  for (int round = 0; round < 20; ++round) {
    CHECK(callInTurn(client, 100, 0).size() == 3);
    callAt(client, 1).report(false);
  }
  callInTurn(client, 100, 0);
  CHECK(callInTurn(client, 100, 0, 1)[1] == 5);
}

TEST_CASE_TEMPLATE("balancer: calls that fail together are one failure", Client, InCxx, InC) {
  Client client(1);
  client.update({1});
  std::array calls{callAt(client, 1), callAt(client, 1), callAt(client, 1), callAt(client, 1)};
  client.update({1, 2});
  calls[0].report(false);
  calls[1].report(false);
  calls[2].report(true);
  CHECK(callInTurn(client, 50, 20)[1] == 0);
  auto busy = callAt(client, 2);
  callAt(client, 1).report(true);
  calls[3].report(false);
  CHECK(callInTurn(client, 50, 0)[1] == 50);
}

TEST_CASE_TEMPLATE("balancer: counts and failures outlast updates", Client, InCxx, InC) {
  Client client(1);
  client.update({1, 2});
  auto call = callAt(client, 1);
  for (int round = 0; round < 2; ++round) {
    client.update({2});
    client.update({2, 1});
    CHECK(callInTurn(client, 50, 0)[1] == 0);
    call.report(false);
  }
}

TEST_CASE_TEMPLATE("balancer: retries try each ready endpoint once", Client, InCxx, InC) {
  Client client(1);
  CHECK(client.newCall().next() == 0);
  client.update({1, 2, 3});
  for (int round = 0; round < 3; ++round) {  // all have failed after the first
    auto call = client.newCall();
    CHECK(std::set{call.next(), call.next(), call.next()} == std::set{1, 2, 3});
    CHECK(call.next() == 0);
  }
  client.update({1, 2, 3}, EndpointState::kDraining);
  CHECK(client.newCall().next() == 0);
}

TEST_CASE_TEMPLATE("balancer: it finds the one good endpoint among many", Client, InCxx, InC) {
  Client client(1);
  Ports ports;
  for (std::uint16_t port = 1; port <= 200; ++port) ports.push_back(port);
  client.update(ports);
  for (auto call = client.newCall(); call.next() != 0;) call.report(false);
  ports.push_back(201);
  client.update(ports);
  CHECK(callInTurn(client, 50, 0)[201] == 50);
}

TEST_CASE_TEMPLATE("balancer: an exception ends its attempt as a failure", Client, InCxx, InC) {
  Client client(1);
  client.update({1, 2, 3});
  const auto throwing = [&] {
    auto call = callAt(client, 1);
    throw std::logic_error("in the middle of a call");
  };
  CHECK_THROWS_AS(throwing(), std::logic_error);
  CHECK(callInTurn(client, 50, 20)[1] == 0);
  checkEqualShares(callInTurn(client, 3000, 1), 3000);
}

TEST_CASE("balancer: threads call while the list changes") {
  InCxx client(1);
  CHECK_FALSE(client.balancer.waitForEndpoint(milliseconds(1)));
  std::atomic<int> answered = 0;
  std::vector<std::thread> threads;
  for (int i = 0; i < 4; ++i) {
    threads.emplace_back([&] {
      client.balancer.waitForEndpoint(milliseconds::max());
      for (int n = 0; n < 500; ++n) {
        auto call = client.newCall();
        if (call.next() != 0) ++answered;
        call.report(true);
      }
    });
  }
  for (int n = 0; n < 200; ++n) client.update(n % 2 == 0 ? Ports{1, 4} : Ports{1, 2, 3});
  for (auto& thread : threads) thread.join();
  CHECK(answered == 2000);
  checkEqualShares(callInTurn(client, 3000, 1), 3000);
}

TEST_CASE("balancer: a C program retries on a fixed list, after it has closed the balancer") {
  CHECK(port_that_answers_from_c(80) == 80);
  CHECK(port_that_answers_from_c(81) == 81);
}

}  // namespace balancer_test
