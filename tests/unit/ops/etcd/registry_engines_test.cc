// The contract of Registers for both engines, and the migration between them, with a real etcd.
#include <doctest/doctest.h>

#include <nlohmann/json.hpp>
#include <set>
#include <thread>

#include "base/base64.h"
#include "base/digest.h"
#include "http/server.h"
#include "ops/etcd/etcd_cluster.h"
#include "ops/etcd/etcd_watch.h"
#include "ops/etcd/registry_migration.h"
#include "registry/acceptor.h"
#include "unit/ops/etcd/etcd_server.h"

namespace cctl::test::engines {
namespace {

constexpr Millis kGenerous{120'000};

template <typename T>
T must(Result<T> result) {
  INFO((result ? std::string() : result.error().message));
  REQUIRE(result.has_value());
  return std::move(*result);
}

template <typename T>
Code codeOf(const Result<T>& result) {
  REQUIRE_FALSE(result.has_value());
  return result.error().code;
}

void waitUntil(const std::function<bool()>& condition) {
  const Deadline deadline = Deadline::in(kGenerous);
  while (!condition()) {
    REQUIRE_FALSE(deadline.passed());
    std::this_thread::sleep_for(Millis(50));
  }
}

// Three real acceptors, in memory.
class MemoryAcceptors final : public registry::AcceptorLinks {
 public:
  MemoryAcceptors() {
    for (const std::string& host : options().hosts)
      (void)acceptors_.emplace(host, [] { return randomHex(16); }).first->second.beginLife({});
  }

  static registry::QuorumOptions options() {
    return {.cluster = "demo", .hosts = {"h1", "h2", "h3"}, .others = {}, .operation = kGenerous};
  }

  void send(const std::string& host, const registry::AcceptorRequest& request,
            OnReply on_reply) override {
    std::unique_lock lock(mutex_);
    const auto found = acceptors_.find(host);
    Result<registry::AcceptorReply> reply = fail(Code::kUnreachable, "{}: no route", host);
    if (found != acceptors_.end() && requests_left_-- > 0)
      reply = found->second.handle(request, std::chrono::steady_clock::now()).reply;
    lock.unlock();
    on_reply(std::move(reply));
  }
  void identify(const std::string& host, OnReply on_reply) override {
    send(host, {}, std::move(on_reply));
  }

  void kill(const std::string& host) {
    const std::lock_guard lock(mutex_);
    acceptors_.erase(host);
  }
  void failAfter(int64_t requests) {
    const std::lock_guard lock(mutex_);
    requests_left_ = requests;
  }

 private:
  std::mutex mutex_;
  std::map<std::string, registry::Acceptor> acceptors_;
  int64_t requests_left_ = INT64_MAX;
};

ops::EtcdOptions freshPrefix(const EtcdServer& server) {
  ops::EtcdOptions options;
  options.settings.endpoints = server.endpoints();
  options.settings.prefix = "/test/" + randomHex(4) + "/";
  options.operation = kGenerous;
  ops::EtcdRegisters probe(options, {});
  waitUntil([&] { return probe.readConfig().has_value(); });
  return options;
}

// Both engines of one cluster.
struct Engines {
  explicit Engines(const EtcdServer& server) : etcd(freshPrefix(server)) {}

  std::unique_ptr<registry::Registers> open(bool in_etcd) {
    if (in_etcd) return ops::openEtcdRegisters(etcd, hosts, MemoryAcceptors::options());
    return std::make_unique<registry::QuorumRegisters>(hosts, MemoryAcceptors::options());
  }

  Result<ops::RegistryMigrated> migrate(bool to_etcd, int steps = INT32_MAX) {
    const auto count = [&](const std::string&) -> Result<void> {
      if (steps-- == 0) return fail(Code::kCancelled, "stopped by the test");
      return {};
    };
    const ops::RegistryMigration migration{etcd, hosts, MemoryAcceptors::options(), count,
                                           [](const std::string&) { return Result<void>(); }};
    return to_etcd ? ops::migrateToEtcd(migration) : ops::migrateToBuiltin(migration);
  }

  ops::EtcdOptions etcd;
  MemoryAcceptors hosts;
};

void checkCompareAndSet(registry::Registers& registers) {
  CHECK(must(registers.read("a")).revision == 0);
  CHECK(must(registers.list("")).empty());
  CHECK_FALSE(must(registers.write("a", 7, {"1"})).swapped);
  const JsonText text{R"({"b":"ü","a":[1.50]})"};
  CHECK(must(registers.write("a", 0, text)).current.revision == 1);
  const auto lost = must(registers.write("a", 0, {"2"}));
  CHECK_FALSE(lost.swapped);
  CHECK(lost.current.revision == 1);
  CHECK(lost.current.value == text);

  CHECK(must(registers.write("a", 1, {})).current.revision == 2);
  CHECK(must(registers.read("a")).value.isNull());
  CHECK(must(registers.list("a")).empty());
  CHECK_FALSE(must(registers.write("a", 0, {"3"})).swapped);  // the tombstone stays
  CHECK(must(registers.write("a", 2, {"3"})).current.revision == 3);
}

void checkLimitsAndListing(registry::Registers& registers) {
  const JsonText largest{'"' + std::string(registry::kMostValue - 2, 'x') + '"'};
  CHECK(must(registers.write("large", 0, largest)).swapped);
  CHECK((must(registers.read("large")).value == largest));
  CHECK(codeOf(registers.write("large", 1, {largest.text + " "})) == Code::kBadInput);
  CHECK(codeOf(registers.write("", 0, {"1"})) == Code::kBadInput);

  std::vector<std::string> keys;  // more than one page
  for (int i = 100; i < 230; ++i) {
    keys.push_back(fmt::format("many/{}", i));
    must(registers.write(keys.back(), 0, {"1"}));
  }
  must(registers.write("many0", 0, {"1"}));
  CHECK(must(registers.list("many/")) == keys);
}

// Each read uses a new client, as a short-lived command does.
void checkAge(Engines& engines, bool in_etcd) {
  const SteadyTime before = std::chrono::steady_clock::now();
  must(engines.open(in_etcd)->write("lock/web", 0, {"1"}));
  waitUntil([&] {
    const Millis age = must(engines.open(in_etcd)->read("lock/web")).age;
    CHECK((age <= std::chrono::steady_clock::now() - before));
    return age > Millis(500);
  });
  const SteadyTime renewed = std::chrono::steady_clock::now();
  must(engines.open(in_etcd)->write("lock/web", 1, {"1"}));
  const Millis age = must(engines.open(in_etcd)->read("lock/web")).age;
  CHECK((age <= std::chrono::steady_clock::now() - renewed));
}

// Writers increment a counter while a member dies. Every increment must count exactly once.
void checkFailover(Engines& engines, bool in_etcd, const std::function<void()>& kill_member) {
  constexpr int kWriters = 3;
  constexpr int kEach = 12;
  std::atomic<int> done = 0;
  std::atomic<int> unknown = 0;
  std::atomic<int> failed = 0;
  const auto increment = [&] {
    const auto registers = engines.open(in_etcd);
    for (int mine = 0; mine < kEach && failed == 0;) {
      const auto read = mine % 2 == 0
                            ? registers->read("counter")
                            : registers->readAll({.keys = {"counter"}, .prefixes = {"batch/1"}})
                                  .transform([](auto values) { return values.at("counter"); });
      const auto reply = read.and_then([&](const auto& now) {
        return registers->write("counter", now.revision, {std::to_string(now.revision + 1)});
      });
      if (!reply) ++(reply.error().code == Code::kUnknownOutcome ? unknown : failed);
      if (reply && !reply->swapped) continue;
      ++mine;
      if (reply && ++done == kEach / 2) kill_member();
    }
  };
  {
    std::vector<std::jthread> writers(kWriters);
    for (std::jthread& writer : writers) writer = std::jthread(increment);
  }
  CHECK(failed.load() == 0);
  CHECK(done.load() > kEach);
  const protocol::RegisterValue counter = must(engines.open(in_etcd)->read("counter"));
  CHECK(counter.value.text == std::to_string(counter.revision));
  CHECK(std::stoi(counter.value.text) >= done.load());
  CHECK(std::stoi(counter.value.text) <= done + unknown);
}

// More than one transaction or one page holds.
void checkBatches(registry::Registers& registers) {
  registry::ReadSet wanted{.keys = {"batch/0", "lock/batch"}, .prefixes = {"batch/", "none/"}};
  for (int i = 0; i < 300; ++i) wanted.keys.insert(fmt::format("absent/{}", i));
  for (int i = 0; i < 40; ++i)
    must(registers.write(fmt::format("batch/{}", i), 0, {std::to_string(i)}));
  must(registers.write("batch/0", 1, {}));
  must(registers.write("lock/batch", 0, {"1"}));
  const registry::RegisterValues values = must(registers.readAll(wanted));
  CHECK(values.size() == 341);
  CHECK(values.at("absent/299").revision == 0);
  CHECK(values.at("batch/0").revision == 2);
  CHECK(values.at("batch/9").value.text == "9");
  CHECK(values.at("lock/batch").age < Millis(60'000));
  waitUntil([&] {
    return must(registers.readAll({.prefixes = {"lock/"}})).at("lock/batch").age > Millis(0);
  });
}

void checkContract(Engines& engines, bool in_etcd) {
  checkCompareAndSet(*engines.open(in_etcd));
  checkLimitsAndListing(*engines.open(in_etcd));
  checkAge(engines, in_etcd);
  checkBatches(*engines.open(in_etcd));
}

size_t leaderOf(const ops::EtcdOptions& options) {
  ops::EtcdRegisters registers(options, [](bool) { return uint64_t{1}; });
  size_t leader = 0;
  waitUntil([&] {
    const auto endpoints = ops::examineEtcd(registers).endpoints;
    for (leader = 0; leader < endpoints.size() &&
                     !endpoints[leader].status.value_or(ops::EtcdMemberStatus()).leads;)
      ++leader;
    return leader < endpoints.size();
  });
  return leader;
}

class ChangedKeys {
 public:
  void add(const std::string& key) {
    const std::lock_guard lock(mutex_);
    keys_.insert(key);
  }
  bool has(const std::string& key) {
    const std::lock_guard lock(mutex_);
    return keys_.contains(key);
  }

 private:
  std::mutex mutex_;
  std::set<std::string> keys_;
};

void awaitReport(registry::Registers& registers, ChangedKeys& changed, const std::string& key) {
  waitUntil([&] {
    must(registers.write(key, must(registers.read(key)).revision, {"1"}));
    return changed.has(key);
  });
}

// The data is in the target, at a higher revision, and the source refuses writes.
void checkMoved(Engines& engines, bool to_etcd, uint64_t& revision) {
  const auto target = engines.open(to_etcd);
  const protocol::RegisterValue value = must(target->read("desired/web"));
  CHECK(value.value.text == std::to_string(revision));
  CHECK(registry::incarnationOf(value.revision) > registry::incarnationOf(revision));
  CHECK_FALSE(must(target->write("desired/web", revision, {"0"})).swapped);
  revision = value.revision + 1;
  CHECK(must(target->write("desired/web", value.revision, {std::to_string(revision)})).swapped);
  CHECK(codeOf(engines.open(!to_etcd)->write("late", 0, {"1"})) == Code::kBadInput);
  CHECK_FALSE(must(engines.migrate(to_etcd)).changed);
}

bool lacksEtcd() {
  static const bool kLacks = !EtcdServer::isInstalled();
  if (kLacks) MESSAGE("skipped: etcd is not installed");
  return kLacks;
}

TEST_CASE("registry engines: both keep the contract, also when a member is killed") {
  if (lacksEtcd()) return;
  EtcdServer server(3);
  Engines builtin(server);
  checkContract(builtin, false);
  checkFailover(builtin, false, [&] { builtin.hosts.kill("h1"); });

  Engines engines(server);
  checkContract(engines, true);
  const size_t leader = leaderOf(engines.etcd);
  std::swap(engines.etcd.settings.endpoints[0], engines.etcd.settings.endpoints[leader]);
  ChangedKeys changed;
  const ops::EtcdWatch watch(engines.etcd, [&](const std::string& key) { changed.add(key); });
  awaitReport(*engines.open(true), changed, "before");
  CHECK(changed.has(""));
  checkFailover(engines, true, [&] { server.kill(leader); });
  awaitReport(*engines.open(true), changed, "after");

  server.kill((leader + 1) % 3);
  engines.etcd.operation = Millis(500);
  waitUntil([&] { return !engines.open(true)->read("a"); });
  CHECK(codeOf(engines.open(true)->read("a")) == Code::kNoQuorum);
  CHECK(codeOf(engines.open(true)->readAll({.keys = {"a"}})) == Code::kNoQuorum);
  builtin.hosts.kill("h2");
  CHECK(codeOf(builtin.open(false)->readAll({.keys = {"a"}})) == Code::kNoQuorum);
}

void checkInterruptedMigrations(const EtcdServer& server) {
  Engines engines(server);
  uint64_t revision = 1;
  must(engines.open(false)->write("desired/web", 0, {"1"}));
  CHECK(codeOf(engines.open(true)->read("desired/web")) == Code::kBadInput);
  for (int steps = 0; steps < 4; ++steps) {
    for (const bool to_etcd : {true, false}) {
      CAPTURE(steps);
      CAPTURE(to_etcd);
      must(engines.open(!to_etcd)->write(fmt::format("gone/{}{}", steps, to_etcd), 0, {"1"}));
      if (!engines.migrate(to_etcd, steps)) {
        CHECK_FALSE(engines.open(to_etcd)->write("early", 0, {"1"}));
        if (steps > 0) CHECK_FALSE(engines.migrate(!to_etcd));
        must(engines.migrate(to_etcd));
      }
      checkMoved(engines, to_etcd, revision);
      // A register that was deleted must not come back from the sealed copy.
      const auto target = engines.open(to_etcd);
      const std::vector<std::string> gone = must(target->list("gone/"));
      REQUIRE(gone.size() == 1);
      must(target->write(gone[0], must(target->read(gone[0])).revision, {}));
    }
  }
}

void checkLostHosts(const EtcdServer& server) {
  Engines engines(server);
  uint64_t revision = 1;
  must(engines.open(false)->write("desired/web", 0, {"1"}));
  const auto migrateWithCut = [&](bool to_etcd, int requests) {
    registry::QuorumOptions hosts = MemoryAcceptors::options();
    hosts.operation = Millis(20);
    const auto agree = [](const std::string&) { return Result<void>(); };
    const ops::RegistryMigration migration{engines.etcd, engines.hosts, hosts, agree, agree};
    engines.hosts.failAfter(requests);
    (void)(to_etcd ? ops::migrateToEtcd(migration) : ops::migrateToBuiltin(migration));
    engines.hosts.failAfter(INT64_MAX);
  };
  for (int requests = 4; requests < 90; requests += 5) {
    for (const bool to_etcd : {true, false}) {
      CAPTURE(requests);
      CAPTURE(to_etcd);
      migrateWithCut(to_etcd, requests);
      must(engines.migrate(to_etcd));
      checkMoved(engines, to_etcd, revision);
    }
  }
}

void checkRunningWriters(const EtcdServer& server) {
  Engines engines(server);
  for (const bool to_etcd : {true, false}) {
    const auto running = engines.open(!to_etcd);
    const uint64_t revision = must(running->read("a")).revision;
    must(running->write("a", revision, {"1"}));
    must(engines.migrate(to_etcd));
    CHECK_FALSE(running->write("a", revision + 1, {"2"}));
    CHECK(must(engines.open(to_etcd)->read("a")).value.text == "1");
  }
}

void checkRecovery(const EtcdServer& server) {
  Engines engines(server);
  const auto registers =
      ops::openEtcdRegisters(engines.etcd, engines.hosts, MemoryAcceptors::options());
  CHECK(codeOf(ops::planEtcdRecovery(*registers, {})) == Code::kNotFound);
  const auto running = engines.open(true);
  must(running->write("a", 0, {"1"}));
  registry::AcceptorReply host;
  host.incarnation = 4;
  must(registers->swapConfig(must(ops::planEtcdRecovery(*registers, {{"h1", host}}))));
  const auto stale = must(running->write("a", 1, {"2"}));
  CHECK_FALSE(stale.swapped);
  CHECK(registry::incarnationOf(stale.current.revision) == 5);

  const std::string key = base64Encode(ops::etcdKeyOf(engines.etcd.settings, "a"));
  must(registers->client().call("/v3/kv/put", {{"key", key}, {"value", base64Encode("x")}}));
  CHECK(codeOf(running->read("a")) == Code::kCorrupt);
}

// The first endpoint loses the reply to a write, and another writer acts before the retry.
void checkLostReply(const EtcdServer& server, bool is_delivered) {
  Engines engines(server);
  const auto other = engines.open(true);
  must(other->write("a", 0, {"1"}));
  http::Client client;
  const auto relay = [&](const http::Request& request, const CancelToken&) {
    const http::ClientRequest copy{
        "POST", server.endpoints()[0] + request.target, {}, request.body};
    const bool is_write = request.body.contains("request_put");
    if (!is_write) return client.send(copy, Deadline::in(kGenerous)).value_or(http::Response{502});
    if (is_delivered) (void)client.send(copy, Deadline::in(kGenerous));
    for (const uint64_t expected : {1U, 2U, 3U}) (void)other->write("a", expected, {"3"});
    return http::Response{502};
  };
  const auto proxy = must(http::Server::start({}, relay));
  std::vector<std::string>& endpoints = engines.etcd.settings.endpoints;
  endpoints.insert(endpoints.begin(), fmt::format("http://127.0.0.1:{}", proxy->port()));
  engines.etcd.attempt = kGenerous;
  const auto reply = must(engines.open(true)->write("a", 1, {"2"}));
  CHECK(reply.swapped == is_delivered);
  CHECK(reply.current.revision == (is_delivered ? 2 : 4));
}

TEST_CASE("registry engines: etcd's history decides a write whose reply was lost") {
  if (lacksEtcd()) return;
  const EtcdServer server(1);
  checkLostReply(server, true);
  checkLostReply(server, false);
}

TEST_CASE("registry engines: migrations resume and seal their source, and revisions keep rising") {
  if (lacksEtcd()) return;
  const EtcdServer server(1);
  checkInterruptedMigrations(server);
  checkLostHosts(server);
  checkRunningWriters(server);
  checkRecovery(server);
}

}  // namespace
}  // namespace cctl::test::engines
