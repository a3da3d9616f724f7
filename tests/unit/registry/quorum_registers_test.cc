#include "registry/quorum_registers.h"

#include <doctest/doctest.h>

#include <atomic>
#include <functional>
#include <set>
#include <thread>

#include "base/digest.h"
#include "registry/acceptor.h"

using namespace cctl;
using namespace cctl::registry;

namespace {

// Hosts with their acceptors in memory, each of which can be out of reach in several ways.
class FakeHosts final : public AcceptorLinks {
 public:
  explicit FakeHosts(const std::vector<std::string>& names) {
    for (const std::string& name : names) wipe(name);
  }

  void send(const std::string& host, const AcceptorRequest& request, OnReply on_reply) override {
    if (before_send) std::exchange(before_send, nullptr)();
    {
      const std::lock_guard lock(mutex_);
      ++sent;
      if (hung.count(host) > 0) return;
    }
    if (slow.count(host) > 0 && request.act != AcceptorAct::kInstall)
      return on_reply(fail(Code::kUnreachable, "{}: too slow", host));
    on_reply(answerOf(host, request));
  }
  void identify(const std::string& host, OnReply on_reply) override {
    on_reply(answerOf(host, AcceptorRequest{}));
  }

  void wipe(const std::string& host) {
    auto acceptor = std::make_unique<Acceptor>([] { return randomHex(16); });
    (void)acceptor->beginLife({});
    acceptors_[host] = std::move(acceptor);
  }
  // What the single store of earlier versions held.
  void import(const std::string& host, const std::string& key, uint64_t revision,
              const std::string& value) {
    AcceptorRecord record;
    record.kind = AcceptorRecord::Kind::kAccept;
    record.key = key;
    record.accepted = importBallot(revision);
    record.state = std::make_shared<const RegisterState>(RegisterState{revision, {value}, {}});
    acceptors_[host]->replay(record, {});
  }

  std::set<std::string> down;  // cannot be reached
  std::set<std::string> deaf;  // takes requests; its answers are lost
  std::set<std::string> sick;  // says that it cannot serve
  std::set<std::string> hung;  // never answers what is sent
  std::set<std::string> slow;  // others have decided before it hears of it
  std::string altered;         // somebody has changed what it holds
  uint64_t incarnation = 0;    // that "h4" has heard of
  bool rival = false;          // another proposer is always a step ahead
  int sent = 0;
  size_t received = 0;                // about the bytes of all replies
  std::function<void()> before_send;  // once

 private:
  Result<AcceptorReply> answerOf(const std::string& host, const AcceptorRequest& request) {
    const std::lock_guard lock(mutex_);
    const auto at = acceptors_.find(host);
    if (at == acceptors_.end() || down.count(host) > 0)
      return fail(Code::kUnreachable, "{}: no route", host);
    if (rival && request.act == AcceptorAct::kPrepare) {
      AcceptorRequest ahead = request;
      ++ahead.ballot.counter;
      (void)at->second->handle(ahead, std::chrono::steady_clock::now());
    }
    AcceptorReply reply = at->second->handle(request, std::chrono::steady_clock::now()).reply;
    if (host == "h4") reply.incarnation = incarnation;
    if (host == altered && reply.state) reply.state->value = {"\"altered\""};
    if (deaf.count(host) > 0) return fail(Code::kUnreachable, "{}: cable pulled", host);
    if (sick.count(host) > 0) reply.refusal = Refusal::kNotServing, reply.why = "its disk fails";
    received += 200 + 80 * reply.keys.size() + (reply.state ? reply.state->value.text.size() : 0);
    return reply;
  }

  std::mutex mutex_;
  std::map<std::string, std::unique_ptr<Acceptor>> acceptors_;
};

QuorumOptions optionsOf(std::vector<std::string> hosts, std::vector<std::string> others = {}) {
  QuorumOptions options;
  options.cluster = "demo";
  options.hosts = std::move(hosts);
  options.others = std::move(others);
  options.operation = Millis(2'000);
  options.timing.backoff_max = Millis(20);
  return options;
}

const std::vector<std::string> kThree = {"h1", "h2", "h3"};

// "a" is 1, and 2 was accepted by one member.
void leaveHalfDone(FakeHosts& hosts, QuorumRegisters& registers) {
  REQUIRE(registers.write("a", 0, {"1"}));
  hosts.down = {"h2", "h3"};
  REQUIRE_FALSE(registers.write("a", 1, {"2"}));
  hosts.down.clear();
}

}  // namespace

TEST_CASE("a registry that was not founded holds nothing; the first write founds it on all hosts") {
  FakeHosts hosts(kThree);
  QuorumRegisters registers(hosts, optionsOf(kThree));
  CHECK(registers.read("a")->revision == 0);
  CHECK(registers.list("")->empty());
  CHECK_FALSE(registers.membership()->has_value());
  const auto written = registers.write("a", 0, {"1"}).value();
  CHECK(written.swapped);
  CHECK(written.current.revision == 1);
  CHECK(registers.membership()->value().now.members.size() == 3);
  QuorumRegisters others(hosts, optionsOf(kThree));
  CHECK(others.read("a")->value.text == "1");
}

TEST_CASE("one that is founded after all members were lost is above what other hosts remember") {
  FakeHosts hosts({"h1", "h2", "h3", "h4"});
  hosts.incarnation = 2;
  QuorumOptions options = optionsOf(kThree, {"h4"});
  QuorumRegisters bystander(hosts, options);
  const auto is_told = [](const auto& result) {
    return !result && result.error().message.find("has lost its state") != std::string::npos;
  };
  CHECK(is_told(bystander.membership()));
  CHECK(is_told(bystander.read("a")));
  CHECK(is_told(bystander.write("a", 0, {"1"})));
  options.founds_anew = true;
  QuorumRegisters registers(hosts, options);
  CHECK(is_told(registers.membership()));
  CHECK(registers.write("a", 0, {"1"})->current.revision == raisedTo(3, 1));
  CHECK(registers.write("a", raisedTo(3, 1), {"2"})->swapped);
  CHECK(registers.membership()->value().epoch == Epoch{3, 1});
  CHECK(QuorumRegisters(hosts, optionsOf(kThree)).read("a")->value.text == "2");
}

TEST_CASE(
    "a member of before keeps nobody from founding anew what all members of today have lost") {
  FakeHosts hosts({"h1", "h2", "h3", "h4"});
  QuorumRegisters first(hosts, optionsOf({"h1", "h2", "h3", "h4"}));
  REQUIRE(first.write("a", 0, {"1"}));
  SUBCASE("which took part in the change") {}
  SUBCASE("which was too slow to take part in the change") { hosts.slow = {"h4"}; }
  REQUIRE(first.changeMembers([](std::vector<Member> members) {
    std::erase_if(members, [](const Member& member) { return member.host == "h4"; });
    return Result<std::vector<Member>>(members);
  }));
  hosts.slow.clear();
  for (const std::string& host : kThree) hosts.wipe(host);
  QuorumOptions options = optionsOf(kThree, {"h4"});
  options.founds_anew = true;
  QuorumRegisters registers(hosts, options);
  CHECK(registers.write("a", 0, {"2"})->swapped);
  CHECK(registers.membership()->value().epoch.incarnation == 2);
}

TEST_CASE("of members of before, who left last knows best who the members are") {
  FakeHosts hosts({"h1", "h2", "h3", "h4", "h5"});
  QuorumRegisters first(hosts, optionsOf(kThree));
  REQUIRE(first.write("a", 0, {"1"}));
  const auto replace = [&](const std::string& old, const std::string& by) {
    const std::string fresh = first.identities({by}).at(by)->acceptor;
    REQUIRE(first.changeMembers([&](std::vector<Member> members) {
      for (Member& member : members)
        if (member.host == old) member = {by, fresh};
      return Result<std::vector<Member>>(members);
    }));
  };
  replace("h1", "h4");
  replace("h2", "h5");
  for (const std::string host : {"h3", "h4", "h5"}) hosts.wipe(host);
  QuorumOptions options = optionsOf({"h3", "h4", "h5"}, {"h1", "h2"});
  options.founds_anew = true;
  const auto written = QuorumRegisters(hosts, options).write("a", 0, {"2"});
  REQUIRE_MESSAGE(written, written.error().message);
  CHECK(written->swapped);
}

TEST_CASE("one that somebody else founds at this moment has lost nothing") {
  FakeHosts hosts(kThree);
  hosts.before_send = [&] {
    REQUIRE(QuorumRegisters(hosts, optionsOf(kThree)).write("a", 0, {"1"}));
  };
  QuorumRegisters registers(hosts, optionsOf(kThree));
  const auto read = registers.read("a");
  REQUIRE_MESSAGE(read, read.error().message);
  CHECK(read->value.text == "1");
}

TEST_CASE("it is founded only when all of its hosts answer, and it says who does not") {
  FakeHosts hosts(kThree);
  hosts.down = {"h2"};
  QuorumRegisters registers(hosts, optionsOf(kThree));
  const auto refused = registers.write("a", 0, {"1"});
  CHECK(refused.error().code == Code::kNoQuorum);
  CHECK(refused.error().message.find("h2") != std::string::npos);
  hosts.down.clear();
  hosts.sick = {"h3"};  // as with a damaged store of an earlier version
  CHECK(registers.write("a", 0, {"1"}).error().message.find("h3: its disk fails") !=
        std::string::npos);
  hosts.sick.clear();
  CHECK(registers.write("a", 0, {"1"})->swapped);
}

TEST_CASE("registers work with 1, 3, 5 and 7 hosts, and without a minority of them") {
  for (const size_t count : {size_t{1}, size_t{3}, size_t{5}, size_t{7}}) {
    std::vector<std::string> names;
    for (size_t i = 0; i < count; ++i) names.push_back("h" + std::to_string(i));
    FakeHosts hosts(names);
    REQUIRE(QuorumRegisters(hosts, optionsOf(names)).write("a", 0, {"1"}));
    for (size_t i = 0; i < count / 2; ++i) hosts.down.insert(names[i]);
    QuorumRegisters registers(hosts, optionsOf(names));
    CHECK(registers.write("a", 1, {"2"})->swapped);
    CHECK(registers.read("a")->value.text == "2");
    hosts.down.insert(names[count / 2]);
    // This one had the promises for its next write already, which some may have accepted.
    CHECK(registers.write("a", 2, {"3"}).error().code == Code::kUnknownOutcome);
    QuorumRegisters fresh(hosts, optionsOf(names));
    const auto refused = fresh.write("a", 2, {"3"});
    CHECK(refused.error().code == Code::kNoQuorum);
    CHECK(refused.error().message.find(names[count / 2] + ": no route") != std::string::npos);
    CHECK(QuorumRegisters(hosts, optionsOf(names)).read("a").error().code == Code::kNoQuorum);
  }
}

TEST_CASE("a write whose answers are lost is told as unknown, and is done exactly once") {
  FakeHosts hosts(kThree);
  QuorumRegisters registers(hosts, optionsOf(kThree));
  REQUIRE(registers.write("a", 0, {"1"}));
  hosts.deaf = {"h1", "h2", "h3"};
  CHECK(registers.write("a", 1, {"2"}).error().code == Code::kUnknownOutcome);
  hosts.deaf.clear();
  const auto now = registers.read("a").value();
  CHECK(now.revision == 2);
  CHECK(now.value.text == "2");
}

TEST_CASE("what somebody alters on one member shows whenever that one is asked") {
  FakeHosts hosts(kThree);
  QuorumRegisters registers(hosts, optionsOf(kThree));
  REQUIRE(registers.write("a", 0, {"1"}));
  CHECK(registers.read("a")->doubt.empty());
  hosts.altered = "h2";
  for (const char* other : {"h1", "h3"}) {
    hosts.down = {other};
    CHECK(registers.read("a")->doubt.find("h2") != std::string::npos);
  }
  hosts.down = {"h2"};
  CHECK(registers.read("a")->doubt.empty());
}

TEST_CASE("compare-and-set: only the expected revision swaps, and what stood in the way is shown") {
  FakeHosts hosts(kThree);
  QuorumRegisters registers(hosts, optionsOf(kThree));
  REQUIRE(registers.write("a/1", 0, {"1"})->swapped);
  const auto refused = registers.write("a/1", 0, {"2"}).value();
  CHECK_FALSE(refused.swapped);
  CHECK(refused.current.revision == 1);
  CHECK(refused.current.value.text == "1");
  REQUIRE(registers.write("a/2", 0, {"1"}));
  REQUIRE(registers.write("a/1", 1, {}));
  CHECK(registers.list("a/").value() == std::vector<std::string>{"a/2"});
  CHECK(registers.read("a/1")->revision == 2);
  CHECK(registers.write("", 0, {"1"}).error().code == Code::kBadInput);
  CHECK(registers.write("a", 0, {std::string(kMostValue + 1, '1')}).error().code ==
        Code::kBadInput);
}

TEST_CASE("writers at once: every one of their increments counts") {
  FakeHosts hosts(kThree);
  constexpr int kWriters = 4;
  constexpr int kTimes = 25;
  std::atomic<int> unknown = 0;  // done or not: on a busy machine a writer may run out of tries
  std::vector<std::thread> threads;
  for (int i = 0; i < kWriters; ++i)
    threads.emplace_back([&] {
      QuorumRegisters registers(hosts, optionsOf(kThree));
      for (int done = 0; done < kTimes;) {
        const auto current = registers.read("n");
        if (!current) continue;
        const int value = current->value.isNull() ? 0 : std::stoi(current->value.text);
        const auto written = registers.write("n", current->revision, {std::to_string(value + 1)});
        if (written && written->swapped) ++done;
        if (!written && written.error().code == Code::kUnknownOutcome) ++unknown;
      }
    });
  for (std::thread& thread : threads) thread.join();
  QuorumRegisters registers(hosts, optionsOf(kThree));
  const int count = std::stoi(registers.read("n")->value.text);
  INFO("unknown: ", unknown.load());
  CHECK(count >= kWriters * kTimes);
  CHECK(count <= kWriters * kTimes + unknown);
}

TEST_CASE("two first runs at once yield one registry") {
  for (int round = 0; round < 20; ++round) {
    FakeHosts hosts(kThree);
    std::vector<std::thread> threads;
    for (const char* key : {"a", "b"})
      threads.emplace_back([&hosts, key] {
        QuorumRegisters registers(hosts, optionsOf(kThree));
        CHECK(registers.write(key, 0, {"1"}));
      });
    for (std::thread& thread : threads) thread.join();
    QuorumRegisters registers(hosts, optionsOf(kThree));
    CHECK(registers.list("")->size() == 3);  // and config
  }
}

TEST_CASE("the values of the single acceptor of earlier versions are carried over") {
  FakeHosts hosts(kThree);
  hosts.import("h1", "desired/web", 7, R"({"version":"1.0"})");
  hosts.import("h1", "lock/web", 3, "null");
  QuorumRegisters registers(hosts, optionsOf(kThree));
  REQUIRE(registers.write("a", 0, {"1"}));
  CHECK(registers.read("desired/web")->revision == 7);
  hosts.wipe("h1");  // where they came from is needed no more
  QuorumRegisters later(hosts, optionsOf(kThree));
  CHECK(later.read("desired/web")->value.text == R"({"version":"1.0"})");
  CHECK(later.write("lock/web", 3, {"1"})->swapped);
}

TEST_CASE("other registry.hosts in the inventory than the members are refused") {
  FakeHosts hosts({"h1", "h2", "h3", "h4", "h5", "h6"});
  REQUIRE(QuorumRegisters(hosts, optionsOf(kThree)).write("b", 0, {"1"}));
  for (const std::vector<std::string>& named :
       {std::vector<std::string>{"h1", "h2", "h4"}, {"h4", "h5", "h6"}, {"h1"}}) {
    QuorumRegisters registers(hosts, optionsOf(named, kThree));
    const auto refused = registers.write("a", 0, {"1"});
    CHECK(refused.error().code == Code::kBadInput);
    CHECK(refused.error().message.find("registry members") != std::string::npos);
  }
}

TEST_CASE("a wiped member takes no part until it is admitted anew") {
  FakeHosts hosts(kThree);
  REQUIRE(QuorumRegisters(hosts, optionsOf(kThree)).write("a", 0, {"1"}));
  hosts.wipe("h3");
  hosts.down = {"h1"};
  QuorumRegisters registers(hosts, optionsOf(kThree));
  const auto refused = registers.write("a", 1, {"2"});
  CHECK(refused.error().code == Code::kNoQuorum);
  CHECK(refused.error().message.find("registry members replace") != std::string::npos);
}

TEST_CASE("a majority that has lost its state is told the way that works") {
  FakeHosts hosts(kThree);
  REQUIRE(QuorumRegisters(hosts, optionsOf(kThree)).write("a", 0, {"1"}));
  hosts.wipe("h2");
  hosts.wipe("h3");
  const std::string told =
      QuorumRegisters(hosts, optionsOf(kThree)).write("a", 1, {"2"}).error().message;
  CHECK(told.find("'clusterctl registry recover --add h2,h3'") != std::string::npos);
  CHECK(told.find("members replace") == std::string::npos);
}

TEST_CASE("a lost quorum that comes back after a recovery does not decide beside it") {
  FakeHosts hosts(kThree);
  REQUIRE(QuorumRegisters(hosts, optionsOf(kThree)).write("a", 0, {"1"}));
  hosts.down = {"h1", "h2"};
  QuorumRegisters survivor(hosts, optionsOf({"h3"}));
  std::vector<HostIdentity> held;
  for (const auto& [host, answer] : survivor.identities(kThree))
    held.push_back({host, answer ? std::optional(*answer) : std::nullopt});
  REQUIRE(survivor.recover(planRecovery(held, {}).value()));
  hosts.down.clear();
  QuorumRegisters registers(hosts, optionsOf(kThree));  // an inventory from before
  CHECK(registers.membership()->value().epoch.incarnation == 2);
  CHECK(registers.write("a", 1, {"2"}).error().code == Code::kBadInput);
}

TEST_CASE("a member with another registry's state counts as absent, and is admitted anew") {
  for (const std::string foreign : {"h1", "h3"}) {  // whoever answers first says nothing yet
    FakeHosts hosts(kThree);
    REQUIRE(QuorumRegisters(hosts, optionsOf(kThree)).write("a", 0, {"1"}));
    hosts.wipe(foreign);
    REQUIRE(QuorumRegisters(hosts, optionsOf({foreign})).write("a", 0, {"\"other\""}));
    QuorumRegisters registers(hosts, optionsOf(kThree));
    CHECK(registers.read("a").value().value.text == "1");
    CHECK(registers.write("a", 1, {"2"}).value().swapped);
    const std::string old = registers.identities({foreign}).at(foreign)->acceptor;
    const std::string fresh = registers.discard(foreign, old)->acceptor;
    REQUIRE(registers.changeMembers([&](std::vector<Member> members) {
      for (Member& member : members)
        if (member.host == foreign) member.acceptor = fresh;
      return Result<std::vector<Member>>(members);
    }));
    hosts.down = {"h2"};
    CHECK(QuorumRegisters(hosts, optionsOf(kThree)).read("a").value().value.text == "2");
    // Without a quorum of either there is no telling which registry was meant.
    hosts.wipe(foreign);
    REQUIRE(QuorumRegisters(hosts, optionsOf({foreign})).write("a", 0, {"1"}));
    CHECK(QuorumRegisters(hosts, optionsOf(kThree)).read("a").error().code == Code::kCorrupt);
  }
}

TEST_CASE("a member whose disk hangs keeps nobody waiting for good") {
  FakeHosts hosts(kThree);
  QuorumOptions options = optionsOf(kThree);
  options.operation = Millis(200);
  QuorumRegisters registers(hosts, options);
  REQUIRE(registers.write("a", 0, {"1"}));
  hosts.hung = {"h3"};
  const Identities answers = registers.identities(kThree);
  CHECK(answers.at("h1"));
  REQUIRE_FALSE(answers.at("h3"));
  CHECK(answers.at("h3").error().code == Code::kUnreachable);
  CHECK(registers.settle());
  CHECK(registers.discard("h3", answers.at("h1")->acceptor).error().code == Code::kUnreachable);
}

TEST_CASE("members are added while registers are used, and values reach the new ones") {
  FakeHosts hosts({"h1", "h2", "h3", "h4", "h5"});
  QuorumRegisters registers(hosts, optionsOf(kThree));
  REQUIRE(registers.write("a", 0, {"1"}));
  std::vector<Member> fresh;
  for (const auto& [host, answer] : registers.identities({"h4", "h5"}))
    fresh.push_back({host, answer->acceptor});
  REQUIRE(registers.changeMembers([&](std::vector<Member> members) -> Result<std::vector<Member>> {
    for (const Member& member : fresh)
      if (std::find(members.begin(), members.end(), member) == members.end())
        members.push_back(member);
    return members;
  }));
  hosts.down = {"h1", "h2"};
  QuorumRegisters five(hosts, optionsOf({"h1", "h2", "h3", "h4", "h5"}));
  CHECK(five.read("a")->value.text == "1");
  CHECK(five.write("a", 1, {"2"})->swapped);
}

TEST_CASE("who is in the middle of something goes on when somebody else replaces a member") {
  FakeHosts hosts({"h1", "h2", "h3", "h4"});
  QuorumRegisters running(hosts, optionsOf(kThree));
  REQUIRE(running.write("a", 0, {"1"}));
  QuorumRegisters other(hosts, optionsOf(kThree));
  REQUIRE(other.membership());
  const std::string fresh = other.identities({"h4"}).at("h4")->acceptor;
  const auto changed = other.changeMembers([&](std::vector<Member> members) {
    for (Member& member : members)
      if (member.host == "h2") member = {"h4", fresh};
    return Result<std::vector<Member>>(members);
  });
  REQUIRE_MESSAGE(changed, changed.error().message);
  hosts.down = {"h2", "h3"};
  CHECK(running.write("a", 1, {"2"})->swapped);
  // Who begins now is told that the inventory is behind.
  hosts.down.clear();
  CHECK(QuorumRegisters(hosts, optionsOf(kThree)).read("a").error().code == Code::kBadInput);
}

TEST_CASE("a host that cannot serve is said, and a quorum without it decides") {
  FakeHosts hosts(kThree);
  REQUIRE(QuorumRegisters(hosts, optionsOf(kThree)).write("a", 0, {"1"}));
  hosts.sick = {"h2"};
  QuorumRegisters registers(hosts, optionsOf(kThree));
  CHECK(registers.write("a", 1, {"2"})->swapped);
  hosts.sick.insert("h3");
  const auto refused = registers.write("a", 2, {"3"});
  CHECK(refused.error().message.find("its disk fails") != std::string::npos);
}

TEST_CASE("what all have accepted is not half done, although its writer has not told them") {
  FakeHosts hosts(kThree);
  QuorumRegisters registers(hosts, optionsOf(kThree));
  REQUIRE(registers.write("a", 0, {"1"}));
  hosts.deaf = {kThree.begin(), kThree.end()};
  REQUIRE_FALSE(registers.write("a", 1, {"2"}));
  hosts.deaf.clear();
  CHECK(registers.settle().value() == 0);
  CHECK(registers.read("a")->value.text == "2");
}

TEST_CASE("what a killed writer left half done is finished, once") {
  FakeHosts hosts(kThree);
  QuorumRegisters registers(hosts, optionsOf(kThree));
  leaveHalfDone(hosts, registers);
  CHECK(registers.settle().value() >= 1);
  CHECK(registers.settle().value() == 0);
  CHECK(registers.read("a")->value.text == "2");
}

// Found in the fault test: `sync` came to an end only when nobody wrote.
TEST_CASE("what others are writing is left to them") {
  FakeHosts hosts(kThree);
  QuorumRegisters registers(hosts, optionsOf(kThree));
  leaveHalfDone(hosts, registers);
  hosts.rival = true;
  CHECK(registers.settle());
  const auto written = QuorumRegisters(hosts, optionsOf(kThree)).write("a", 2, {"3"});
  REQUIRE_FALSE(written);
  CHECK(written.error().message.find("another writer was faster") != std::string::npos);
  hosts.rival = false;
  CHECK(registers.settle().value() >= 1);
  CHECK(registers.settle().value() == 0);
}

TEST_CASE("a second write of the same process needs one round of messages") {
  FakeHosts hosts(kThree);
  QuorumRegisters registers(hosts, optionsOf(kThree));
  REQUIRE(registers.write("a", 0, {"1"}));
  hosts.sent = 0;
  REQUIRE(registers.write("a", 1, {"2"}));
  CHECK(hosts.sent == 6);  // one accept and one notice for each
}

namespace {

struct ManyRegisters {
  static QuorumOptions options() {
    QuorumOptions own = optionsOf(kThree);
    own.ageless_prefixes = {"s/"};
    return own;
  }
  explicit ManyRegisters(int count) {
    for (int i = 0; i < count; ++i) {
      wanted.keys.insert(fmt::format("s/{}", i));
      REQUIRE(writer.write(fmt::format("s/{}", i), 0, large));
    }
    REQUIRE(reader.readAll(wanted));
    hosts.received = 0;
  }

  const JsonText large{'"' + std::string(2'000, 'x') + '"'};
  FakeHosts hosts{kThree};
  QuorumRegisters writer{hosts, options()};
  QuorumRegisters reader{hosts, options()};
  ReadSet wanted{.keys = {"s/absent"}, .prefixes = {"s/"}};
};

}  // namespace

TEST_CASE("a repeated read fetches nothing that is unchanged, however many registers there are") {
  std::set<size_t> received;
  for (const int count : {10, 100}) {
    ManyRegisters many(count);
    CHECK(many.reader.readAll(many.wanted)->at("s/7").value == many.large);
    CHECK(many.reader.read("s/7")->value == many.large);
    CHECK(many.reader.list("s/")->size() == static_cast<size_t>(count));
    received.insert(many.hosts.received);
  }
  CHECK(received.size() == 1);
  CHECK(*received.begin() < 2'000);
}

TEST_CASE("a repeated read shows each change by another process, also one that a member missed") {
  ManyRegisters many(100);
  many.hosts.down = {"h1"};
  REQUIRE(many.writer.write("s/1", 1, {"1"}));
  REQUIRE(many.writer.write("s/2", 1, {}));
  REQUIRE(many.writer.write("s/absent", 0, {"3"}));
  REQUIRE(many.writer.write("s/new", 0, {"4"}));
  many.hosts.down = {"h3"};
  many.hosts.received = 0;
  const RegisterValues values = many.reader.readAll(many.wanted).value();
  CHECK(values.at("s/1").value.text == "1");
  CHECK(values.at("s/2").value.isNull());
  CHECK(values.at("s/absent").value.text == "3");
  CHECK(values.at("s/new").value.text == "4");
  CHECK(values.at("s/5").value == many.large);
  CHECK(many.hosts.received < 20'000);
  REQUIRE(many.writer.write("s/5", 1, {"5"}));
  CHECK(many.reader.read("s/5")->value.text == "5");
  many.hosts.down = {"h2", "h3"};
  CHECK_FALSE(many.reader.readAll(many.wanted));
}

TEST_CASE("a listing is complete if more than a page of it has changed") {
  ManyRegisters many(4);
  for (size_t i = 0; i <= kListPage; ++i)
    REQUIRE(many.writer.write(fmt::format("s/more{}", i), 0, {"1"}));
  CHECK(many.reader.list("s/")->size() == 5 + kListPage);
  many.hosts.sent = 0;
  CHECK(many.reader.list("s/")->size() == 5 + kListPage);
  CHECK(many.hosts.sent == 3);
}

TEST_CASE("a read that announces a write gets its promise") {
  ManyRegisters many(1);
  REQUIRE(many.reader.readAll({.keys = {"s/0"}, .to_write = {"s/0"}}));
  many.hosts.sent = 0;
  CHECK(many.reader.write("s/0", 1, {"2"})->swapped);
  CHECK(many.hosts.sent == 3);
}

TEST_CASE("update starts from the last seen value, and never ends on an outdated one") {
  struct Remembering final : Registers {
    Result<protocol::RegisterValue> read(const std::string& key) override {
      ++reads;
      return many.reader.read(key);
    }
    Result<protocol::RegisterWriteReply> write(const std::string& key, uint64_t expected,
                                               JsonText next) override {
      CCTL_TRY(auto reply, many.reader.write(key, expected, std::move(next)));
      seen = reply.current;
      return reply;
    }
    Result<std::vector<std::string>> list(const std::string&) override { return {}; }
    std::optional<protocol::RegisterValue> lastSeen(const std::string&) override { return seen; }
    ManyRegisters many{1};
    std::optional<protocol::RegisterValue> seen;
    int reads = 0;
  } own;
  const auto add_one = [](const protocol::RegisterValue& value) -> Result<JsonText> {
    return JsonText{std::to_string(std::stoi(value.value.text) + 1)};
  };
  REQUIRE(own.write("a", 0, {"0"}));
  CHECK(update(own, "a", add_one)->value.text == "1");
  CHECK(own.reads == 0);
  SUBCASE("after more writes by others than the register remembers") {
    for (int i = 0; i < 20; ++i) REQUIRE(update(own.many.writer, "a", add_one));
    CHECK(update(own, "a", add_one)->value.text == "22");
  }
  SUBCASE("if the edit would change nothing") {
    REQUIRE(update(own.many.writer, "a", add_one));
    CHECK(update(own, "a", [](const auto&) { return JsonText{"1"}; })->revision == 4);
  }
  SUBCASE("if the edit would refuse") {
    REQUIRE(update(own.many.writer, "a", add_one));
    CHECK(update(own, "a", [&](const protocol::RegisterValue& value) -> Result<JsonText> {
      if (value.value.text == "1") return fail(Code::kRefused, "outdated");
      return add_one(value);
    }));
  }
}

TEST_CASE("update tries again when another writer was faster, and gives up in the end") {
  class Disturbed final : public Registers {
   public:
    Result<protocol::RegisterValue> read(const std::string&) override { return value; }
    Result<protocol::RegisterWriteReply> write(const std::string&, uint64_t expected,
                                               JsonText next) override {
      if (disturb > 0 && disturb-- > 0) value = {value.revision + 1, {"\"other\""}, Millis(0)};
      if (expected != value.revision) return protocol::RegisterWriteReply{false, value};
      value = {expected + 1, std::move(next), Millis(0)};
      return protocol::RegisterWriteReply{true, value};
    }
    Result<std::vector<std::string>> list(const std::string&) override { return {}; }
    protocol::RegisterValue value;
    int disturb = 0;
  } registers;
  const auto count = [](const protocol::RegisterValue&) -> Result<JsonText> {
    return JsonText{"7"};
  };
  registers.disturb = 3;
  CHECK(update(registers, "a", count)->revision == 4);
  CHECK(update(registers, "a", count)->revision == 4);  // nothing to change
  registers.value = {};
  registers.disturb = 1000;
  CHECK(update(registers, "b", count).error().code == Code::kConflict);
}
