#include "serve/sessions/push_ledger.h"

#include <doctest/doctest.h>

namespace cctl::serve::push_ledger {
namespace {

using Names = std::vector<std::string>;

HostName host1() { return HostName("host1"); }

// At revision R, the first R instances are unhealthy.
ops::EncodedEndpoints listAt(const std::string& service, uint64_t revision, int count = 100) {
  ServiceEndpoints list{revision, {}};
  for (int i = 0; i < count; ++i)
    list.endpoints.push_back(
        {{ServiceName(service), i},
         host1(),
         "192.0.2.1",
         {{"main", 80}},
         Version("1"),
         static_cast<uint64_t>(i) < revision ? EndpointState::kUnhealthy : EndpointState::kReady});
  return {ServiceName(service), list};
}

// The host has revision 1 of "web", and the newest is `revision`.
PushLedger ledgerAt(uint64_t revision, int count = 100) {
  PushLedger ledger;
  for (uint64_t i = 1; i <= revision; ++i) ledger.offer(listAt("web", i, count));
  ledger.noteRevisions(host1(), {{"web", 1}}, true);
  return ledger;
}

TEST_CASE("a host that is several revisions behind gets their patches in one request") {
  PushLedger ledger = ledgerAt(4);
  const PushBatch batch = ledger.takeBatch(host1());
  REQUIRE(batch.is_patch);
  const auto patched = protocol::applyPatches(batch.patchRequest().services.at(0), 1,
                                              listAt("web", 1).whole().endpoints.text);
  CHECK(patched.value_or(protocol::NamedService()).endpoints == listAt("web", 4).whole().endpoints);

  ledger.offer(listAt("web", 5));
  CHECK(ledger.hostsToCheck().empty());
  CHECK(ledger.takeBatch(host1()).items.empty());
  ledger.noteReply(host1(), batch, Names());
  const PushBatch next = ledger.takeBatch(host1());
  CHECK(next.patchRequest().services.at(0).patches.size() == 1);
  ledger.noteReply(host1(), next, Names());
  CHECK(ledger.takeBatch(host1()).items.empty());
  CHECK(ledger.hostsToCheck().empty());
}

TEST_CASE("a host gets the whole list where patches cannot help") {
  const auto getsWhole = [](PushLedger ledger) {
    const PushBatch batch = ledger.takeBatch(host1());
    return !batch.is_patch && batch.wholeRequest().services.size() == 1;
  };
  CHECK_FALSE(getsWhole(ledgerAt(2)));
  CHECK(getsWhole(ledgerAt(2, 5)));
  CHECK(getsWhole(ledgerAt(40)));
  for (const auto& reply : {std::optional(Names{"web"}), std::optional<Names>()}) {
    PushLedger ledger = ledgerAt(2);
    ledger.noteReply(host1(), ledger.takeBatch(host1()), reply);
    CHECK(getsWhole(ledger));
  }
}

TEST_CASE("a service that keeps changing does not starve the others") {
  PushLedger ledger = ledgerAt(2);
  ledger.offer(listAt("new", 1));
  ledger.noteReply(host1(), ledger.takeBatch(host1()), Names());
  ledger.offer(listAt("web", 3));
  CHECK(ledger.takeBatch(host1()).wholeRequest().services.at(0).service == "new");
}

TEST_CASE("a host's report of a newer revision names the service to read again") {
  PushLedger ledger = ledgerAt(2);
  CHECK(ledger.noteRevisions(host1(), {{"web", 2}}, false).empty());
  CHECK(ledger.noteRevisions(host1(), {{"web", 3}}, false) == std::vector{ServiceName("web")});
  ledger.offer(listAt("web", 3));
  ledger.offer(listAt("web", 2));
  CHECK(ledger.revisionOf("web") == 3);
  CHECK(ledger.takeBatch(host1()).items.empty());
}

}  // namespace
}  // namespace cctl::serve::push_ledger
