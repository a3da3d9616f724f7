#include "ops/queries/short_connections.h"

#include <doctest/doctest.h>

namespace cctl::ops {
namespace {

// web/0 runs on `server`, at port 80.
struct TracedHosts {
  TracedHosts() {
    traces[HostName("server")] = {{"10.0.0.1"}, protocol::TracesReply{{{0, "main", 80}}}};
    traces[HostName("client")] = {{"10.0.0.2"}, protocol::TracesReply{}};
  }
  protocol::TracesReply& on(const char* host) { return *traces.at(HostName(host)).reply; }
  static protocol::ConnectionEnds from(const char* client) { return {client, "10.0.0.1:80"}; }
  std::string look() {
    std::string found;
    for (const Client& one : connections.take(traces))
      found += fmt::format("{}({}) ", one.peer_address, one.host);
    return found;
  }

  Traces traces;
  ShortConnections connections{ServiceName("web")};
};

TEST_CASE_FIXTURE(TracedHosts, "short connections: each new one counts once, wherever it is kept") {
  on("server").ended = {from("10.0.0.2:1")};
  on("server").open = {from("10.0.0.2:2")};
  CHECK(look() == "");
  on("server").open.clear();
  on("server").ended = {from("10.0.0.2:1"), from("10.0.0.2:2"), from("10.0.0.2:3"),
                        from("192.0.2.9:1")};
  on("client").ended = {from("10.0.0.2:3"), from("10.0.0.2:4")};
  CHECK(look() == "");
  CHECK(look() == "10.0.0.2(client) 10.0.0.2(client) 192.0.2.9() ");
  CHECK(look() == "");
}

TEST_CASE_FIXTURE(TracedHosts, "short connections: what may be a check does not count") {
  look();
  SUBCASE("its shim lists it one look later") {
    on("server").ended = {from("10.0.0.2:1")};
    look();
    on("client").checks = {from("10.0.0.2:1")};
  }
  SUBCASE("its shim is too old to list it") {
    traces.at(HostName("client")).reply.reset();
    on("server").ended = {from("10.0.0.2:1")};
    look();
  }
  SUBCASE("a command checks the instance") {
    on("server").ports.front().is_checked_by_command = true;
    on("server").ended = {{"127.0.0.1:1", "127.0.0.1:80"}};
    look();
  }
  CHECK(look() == "");
}

}  // namespace
}  // namespace cctl::ops
