// A migration moves an acceptor from an obsolete registry to a new one in a single step.
#include <doctest/doctest.h>

#include "registry/acceptor.h"

namespace cctl::registry::takeover_test {
namespace {

const Membership kObsolete{"old", {1, 3}, {{{"h1", "uuid"}}, false}, std::nullopt};
const Membership kSuccessor{"new", {3, 1}, kObsolete.now, std::nullopt};

struct ObsoleteMember {
  ObsoleteMember() {
    (void)acceptor.beginLife({});
    (void)acceptor.handle(installing(kObsolete, "uuid"), {});
    write(kObsolete.epoch);
    takeover.forced = true;
    takeover.epoch = kObsolete.epoch;
  }
  void write(Epoch epoch) {
    AcceptorRequest request;
    request.act = AcceptorAct::kAccept;
    request.acceptor = "uuid";
    request.epoch = epoch;
    request.key = "a";
    request.ballot = {2, {1, 1}};
    request.state = RegisterState{1, {"1"}, {}};
    REQUIRE(acceptor.handle(request, {}).reply.refusal == Refusal::kNone);
  }

  Acceptor acceptor{[] { return "uuid"; }};
  AcceptorRequest takeover = installing(kSuccessor, "uuid");
};

TEST_CASE_FIXTURE(ObsoleteMember, "takeover: the log has a membership wherever it is cut") {
  Acceptor restarted([] { return "other"; });
  acceptor.snapshot([&](const AcceptorRecord& record) { restarted.replay(record, {}); });
  const AcceptorStep step = acceptor.handle(takeover, {});
  REQUIRE(step.sync);
  for (const AcceptorRecord& record : step.records) {
    restarted.replay(decodeRecord(encodeRecord(record)).value(), {});
    CHECK((restarted.membership() == kSuccessor));
    CHECK(restarted.uuid() == "uuid");
    CHECK(restarted.registers() == 0);
  }
}

TEST_CASE_FIXTURE(ObsoleteMember, "takeover: a repeated request deletes nothing") {
  (void)acceptor.handle(takeover, {});
  write(kSuccessor.epoch);
  CHECK(acceptor.handle(takeover, {}).reply.refusal == Refusal::kNone);
  CHECK(acceptor.registers() == 1);
}

TEST_CASE_FIXTURE(ObsoleteMember, "takeover: it is refused") {
  SUBCASE("unless it is forced") { takeover.forced = false; }
  SUBCASE("after a change of the epoch") { takeover.epoch = {1, 2}; }
  SUBCASE("in a forced recovery, which names the new epoch") { takeover.epoch = kSuccessor.epoch; }
  SUBCASE("without a higher incarnation") { takeover.membership->epoch = {1, 4}; }
  SUBCASE("for other members") { takeover.membership->now.members[0].acceptor = "other"; }
  CHECK(acceptor.handle(takeover, {}).reply.refusal != Refusal::kNone);
  CHECK((acceptor.membership() == kObsolete));
  CHECK(acceptor.registers() == 1);
}

}  // namespace
}  // namespace cctl::registry::takeover_test
