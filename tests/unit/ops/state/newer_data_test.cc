// Registers that a newer release wrote.
#include <doctest/doctest.h>

#include <nlohmann/json.hpp>

#include "base/digest.h"
#include "ops/state/history.h"
#include "ops/state/lock.h"
#include "ops/state/records.h"
#include "unit/ops/memory_registers.h"

namespace cctl::ops {
namespace {

struct NewerData {
  Json stored(const std::string& key) {
    return parseJson(registers.read(key).value().value.text).value();
  }
  void store(const std::string& key, const Json& json) {
    REQUIRE(registers.write(key, registers.read(key).value().revision, {dumpJson(json)}));
  }
  void addField(const std::string& key, const std::string& object = "") {
    Json json = stored(key);
    json[Json::json_pointer(object)]["added"] = 7;
    store(key, json);
  }
  void appendEntry(const std::string& id) {
    HistoryEntry entry;
    entry.service = service;
    entry.change.id = id;
    REQUIRE(appendHistory(registers, entry));
  }
  Endpoint endpointAt(uint16_t port) const {
    return {{service, 0}, HostName("h"), "10.0.0.1", {{"main", port}}, Version("1")};
  }

  test::MemoryRegisters registers;
  const ServiceName service{"s"};
};

TEST_CASE_FIXTURE(NewerData, "newer data: the digest of a history entry covers unknown fields") {
  appendEntry("first");
  addField("history/s/1");
  CHECK(readHistory(registers, service, 10).value().problems ==
        std::vector<std::string>{"entry 1 was changed"});

  Json entry = stored("history/s/1");
  entry.erase("digest");
  const std::string digest = sha256Hex(dumpJson(entry));
  entry["digest"] = digest;
  store("history/s/1", entry);
  store("history/s", {{"format", 1}, {"next", 2}, {"digest", digest}, {"added", 7}});
  appendEntry("second");
  const History history = readHistory(registers, service, 10).value();
  CHECK(history.entries.size() == 2);
  CHECK(history.problems.empty());
}

TEST_CASE_FIXTURE(NewerData, "newer data: every register of a newer format says to upgrade") {
  const auto says_too_old = [](const auto& result) {
    return !result && result.error().message.ends_with("upgrade clusterctl");
  };
  const Json newer = {{"format", 2}};
  appendEntry("first");
  store("history/s/1", newer);
  CHECK(says_too_old(readHistory(registers, service, 10)));
  const auto keys = {"desired/s", "endpoints/s", "host/h",   "retired/s",
                     "lock/s",    "release/s/1", "history/s"};
  for (const char* key : keys) store(key, newer);
  CHECK(says_too_old(updateDesired(registers, service, [](Desired&) {})));
  CHECK(says_too_old(updateEndpoints(registers, service, [](auto&) {})));
  CHECK(says_too_old(updateHostMark(registers, HostName("h"), [](HostMark&) {})));
  CHECK(says_too_old(markRetired(registers, service)));
  CHECK(says_too_old(readLock(registers, "s")));
  CHECK(says_too_old(fixReleaseDigest(registers, service, Version("1"), "aa")));
  CHECK(says_too_old(readHistory(registers, service, 10)));
  for (const char* key : keys) CHECK(stored(key) == newer);
}

}  // namespace
}  // namespace cctl::ops
