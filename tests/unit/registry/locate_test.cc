// Finding the registry's members has a deadline, also while their disks hang.
#include <doctest/doctest.h>

#include <set>

#include "base/digest.h"
#include "registry/acceptor.h"
#include "registry/quorum_registers.h"

namespace cctl::registry::locate_test {
namespace {

// As in a master, `identify` asks the acceptor, which answers only after its pending syncs.
class HangingHosts final : public AcceptorLinks {
 public:
  void send(const std::string& host, const AcceptorRequest& request, OnReply on_reply) override {
    if (hung.contains(host)) return;
    const auto [at, is_new] = acceptors_.try_emplace(host, [] { return randomHex(16); });
    if (is_new) (void)at->second.beginLife({});
    on_reply(at->second.handle(request, {}).reply);
  }
  void identify(const std::string& host, OnReply on_reply) override {
    if (connecting_checks == 0) return send(host, {}, std::move(on_reply));
    waiting_.emplace(host, std::move(on_reply));
  }
  bool isConnecting(const std::string&) override {
    if (connecting_checks == 0) return false;
    if (--connecting_checks == 0)
      for (const auto& [host, on_reply] : waiting_) send(host, {}, on_reply);
    return true;
  }

  std::set<std::string> hung;
  int connecting_checks = 0;  // the connections open when they have been asked about so often

 private:
  std::map<std::string, Acceptor> acceptors_;
  std::map<std::string, OnReply> waiting_;
};

QuorumOptions givingUpAfter(Millis operation) {
  return {.cluster = "demo", .hosts = {"h1", "h2", "h3"}, .others = {}, .operation = operation};
}

TEST_CASE("locating the registry: hung disks end in an error, and never in an empty registry") {
  HangingHosts hosts;
  SUBCASE("with a registry") {
    REQUIRE(QuorumRegisters(hosts, givingUpAfter(Millis(120'000))).write("a", 0, {"1"}));
  }
  SUBCASE("without one") {}
  for (const char* host : {"h1", "h2", "h3"}) {
    hosts.hung.insert(host);
    if (hosts.hung.size() == 1) continue;
    const auto read = QuorumRegisters(hosts, givingUpAfter(Millis(20))).read("a");
    REQUIRE_FALSE(read);
    CHECK(read.error().code == Code::kNoQuorum);
    CHECK(read.error().message.contains("has not answered"));
  }
}

TEST_CASE("locating the registry: a slow connection may take longer than an operation") {
  HangingHosts hosts;
  REQUIRE(QuorumRegisters(hosts, givingUpAfter(Millis(120'000))).write("a", 0, {"1"}));
  hosts.connecting_checks = 4;
  const auto found = QuorumRegisters(hosts, givingUpAfter(Millis(5))).membership();
  REQUIRE(found);
  CHECK(found->has_value());
}

}  // namespace
}  // namespace cctl::registry::locate_test
