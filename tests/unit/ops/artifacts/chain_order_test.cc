#include "ops/artifacts/chain_order.h"

#include <doctest/doctest.h>

#include <algorithm>
#include <map>
#include <random>
#include <tuple>

#include "protocol/chain.h"

namespace cctl::ops {
namespace {

// Hosts whose uplinks are as fast as the sender's. One bare upload takes kOneUpload.
class ChainModel {
 public:
  static constexpr uint64_t kSize = 30'000'000;
  static constexpr Millis kOneUpload{30'000};
  enum class Fault { kNone, kFull, kDead, kPauses, kClosed, kLockedIn, kSlowIn, kSlowOut };
  struct Node {
    Fault fault = Fault::kNone;
    Millis since{0};               // of kDead and kPauses
    std::vector<Millis> resets{};  // each breaks the hop that it has then
    uint64_t offset = 0;
    uint64_t sent = 0;
    ChainMove order{.kind = ChainMove::Kind::kInstall};
    Millis ordered_at{0};
    ChainFacts facts{};
    Millis next_report{0};
    std::optional<Millis> done{};
  };

  explicit ChainModel(std::vector<ChainHost> places) : hosts(std::move(places)) {}

  void run(bool has_leader = false) {
    ChainDirector director(hosts, kSize, has_leader);
    for (; !director.isDone(); now += kTick) {
      REQUIRE(now < 40 * kOneUpload);
      const auto uploads = static_cast<uint64_t>(std::ranges::count_if(nodes, [&](const Node& one) {
        return one.order.kind == ChainMove::Kind::kUpload && one.offset < kSize && !isSilent(one);
      }));
      std::vector<ChainFacts> facts;
      for (size_t i = 0; i < nodes.size(); ++i) facts.push_back(advance(i, uploads));
      for (const ChainMove& move : director.step(now, facts)) {
        REQUIRE(nodes[move.host].order.kind != ChainMove::Kind::kLeave);
        if (move.kind == ChainMove::Kind::kInstall) REQUIRE(nodes[move.host].offset == kSize);
        nodes[move.host].order = move;
        nodes[move.host].ordered_at = now;
      }
    }
    for (const Node& one : nodes)
      CHECK((one.offset == kSize || one.order.kind == ChainMove::Kind::kLeave ||
             one.fault == Fault::kDead || one.fault == Fault::kPauses));
  }

  Millis timeOfHealthy() const {
    Millis latest{0};
    for (const Node& one : nodes)
      if (one.fault == Fault::kNone) latest = std::max(latest, one.done.value_or(Millis::max()));
    return latest;
  }
  uint64_t busiest() const {
    return std::max(uploaded, std::ranges::max(nodes, {}, &Node::sent).sent);
  }

  std::vector<ChainHost> hosts;
  std::vector<Node> nodes{hosts.size()};
  bool are_zones_cut = false;
  uint64_t uploaded = 0;
  std::map<std::string, uint64_t> into_zone;
  Millis now{0};

 private:
  static constexpr Millis kTick{200};
  static constexpr uint64_t kPerTick = kSize / (kOneUpload / kTick);

  bool isSilent(const Node& node) const {
    return now >= node.since && (node.fault == Fault::kDead || (node.fault == Fault::kPauses &&
                                                                now < node.since + Millis(5'000)));
  }

  ChainFacts advance(size_t index, uint64_t uploads) {
    Node& node = nodes[index];
    if (node.fault == Fault::kFull) return {.is_gone = true};
    if (isSilent(node)) return node.facts;
    ChainFacts facts{.reports = node.facts.reports + 1, .hop = node.order.hop};
    if (index == 1 && now > Millis(2'000) && nodes[0].fault == Fault::kSlowIn)
      facts.direct_rate = kSize / 30;
    uint64_t bytes =
        std::min(node.fault == Fault::kSlowIn ? kPerTick / 10 : kPerTick, kSize - node.offset);
    if (node.order.kind == ChainMove::Kind::kUpload && bytes > 0) {
      uploaded += bytes = std::min(bytes, kPerTick / uploads);
      into_zone[hosts[index].zone] += bytes;
    } else if (node.order.kind == ChainMove::Kind::kFetch) {
      Node& source = nodes[node.order.source];
      const bool crosses = hosts[node.order.source].zone != hosts[index].zone;
      facts.is_connected = source.fault != Fault::kClosed && node.fault != Fault::kLockedIn &&
                           !(crosses && are_zones_cut);
      facts.is_broken = !facts.is_connected && now - node.ordered_at >= Millis(1'000);
      if (std::ranges::any_of(node.resets,
                              [&](Millis time) { return node.ordered_at < time && time <= now; })) {
        facts.is_connected = false;
        facts.is_broken = true;
      }
      bytes = std::min(bytes, source.offset - std::min(source.offset, node.offset));
      if (source.fault == Fault::kSlowOut) bytes = std::min(bytes, kPerTick / 10);
      if (!facts.is_connected || isSilent(source)) bytes = 0;
      source.sent += bytes;
      if (crosses) into_zone[hosts[index].zone] += bytes;
    } else {
      bytes = 0;
    }
    facts.offset = node.offset += bytes;
    if (node.offset == kSize && !node.done) node.done = now;
    const auto news = [](const ChainFacts& one) {
      return std::tuple(one.hop, one.is_connected, one.is_broken, one.offset == kSize);
    };
    if (now < node.next_report && news(facts) == news(node.facts)) return node.facts;
    node.next_report = now + protocol::chainReportPeriod(now) / kTick * kTick;
    return node.facts = facts;
  }
};

using ChainFault = ChainModel::Fault;

std::vector<ChainHost> hostsInZones(size_t count, size_t zones) {
  std::vector<ChainHost> hosts;
  for (size_t i = 0; i < count; ++i) hosts.push_back({.zone = std::to_string(i * zones / count)});
  return hosts;
}

TEST_CASE("chain: the order keeps zones and racks together, and needs a zone for a public host") {
  std::vector<ChainHost> hosts = {{"b", "1"}, {"a", "2"}, {"", "", true}, {"a", "1"},
                                  {"b", "2"}, {"a", "2"}, {"c", "", true}};
  CHECK(orderChain(hosts) == std::vector<size_t>{3, 1, 5, 0, 4, 6});
  hosts[4].is_sender = true;
  CHECK(orderChain(hosts) == std::vector<size_t>{4, 0, 1, 5, 3, 6});
  hosts[5].is_seed = true;
  CHECK(orderChain(hosts) == std::vector<size_t>{5, 1, 3, 0, 4, 6});
}

TEST_CASE("chain: every machine sends one copy, and one copy enters each zone") {
  ChainModel model(hostsInZones(64, 3));
  model.run();
  CHECK(model.timeOfHealthy() < ChainModel::kOneUpload * 1.05);
  CHECK(model.busiest() == ChainModel::kSize);
  for (const auto& [zone, bytes] : model.into_zone) CHECK(bytes == ChainModel::kSize);
}

TEST_CASE("chain: one bad host, in any place, does not hold up the others") {
  for (const ChainFault fault :
       {ChainFault::kFull, ChainFault::kDead, ChainFault::kPauses, ChainFault::kClosed,
        ChainFault::kLockedIn, ChainFault::kSlowIn, ChainFault::kSlowOut})
    for (size_t bad = 0; bad < 8; ++bad) {
      INFO("fault ", static_cast<int>(fault), " of host ", bad);
      ChainModel model(hostsInZones(8, 1));
      model.nodes[bad] = {.fault = fault, .since = Millis(3'000)};
      model.run();
      CHECK(model.timeOfHealthy() < ChainModel::kOneUpload * 1.5);
      CHECK(model.busiest() < ChainModel::kSize * 3 / 2);
    }
}

TEST_CASE("chain: a long chain needs few reports, and still passes a host that dies late") {
  for (const ChainFault fault : {ChainFault::kNone, ChainFault::kDead, ChainFault::kPauses})
    for (size_t bad = 0; bad < 8; ++bad) {
      INFO("fault ", static_cast<int>(fault), " of host ", bad);
      ChainModel model(hostsInZones(8, 1));
      model.nodes[bad] = {.fault = fault, .since = Millis(22'000)};
      model.run();
      CHECK(model.timeOfHealthy() < ChainModel::kOneUpload * 1.3);
      CHECK(model.uploaded == ChainModel::kSize);
      CHECK(model.nodes[0].facts.reports < 3 * (ChainModel::kOneUpload / Millis(1'000)));
    }
}

TEST_CASE("chain: a burst through the sender's slow link does not pass for a fast link") {
  constexpr uint64_t kUploadRate = 300'000;
  uint64_t spent = 0;
  const auto test = [&](uint64_t link_rate, uint64_t burst) {
    spent = 0;
    return testDirectRate(10'000'000, kUploadRate, [&](uint64_t bytes) {
      spent += bytes;
      return Millis((bytes - burst) * 1'000 / link_rate);
    });
  };
  CHECK(test(kUploadRate, 50'000) < kUploadRate * 3 / 2);
  CHECK(test(10 * kUploadRate, 0) > 9 * kUploadRate);
  CHECK(test(kUploadRate, 0) < kUploadRate * 3 / 2);
  CHECK(spent < 100'000);
}

TEST_CASE("chain: a host stays if its hop works between two failures") {
  for (size_t unlucky = 1; unlucky < 8; ++unlucky) {
    INFO("host ", unlucky);
    ChainModel model(hostsInZones(8, 1));
    model.nodes[unlucky].resets = {Millis(5'000), Millis(15'000)};
    model.run();
    CHECK(model.timeOfHealthy() < ChainModel::kOneUpload * 1.2);
  }
}

TEST_CASE("chain: if no host reaches another, all get uploads, or else the leader's copy") {
  for (const bool has_leader : {false, true}) {
    ChainModel model(hostsInZones(8, 1));
    for (ChainModel::Node& one : model.nodes) one.fault = ChainFault::kClosed;
    model.run(has_leader);
    const uint64_t copies = has_leader ? 1 : 8;
    CHECK(model.uploaded == copies * ChainModel::kSize);
    CHECK(model.now < ChainModel::kOneUpload * copies * 1.05);
  }
}

TEST_CASE("chain: zones that cannot reach each other get one upload each") {
  ChainModel model(hostsInZones(12, 3));
  model.are_zones_cut = true;
  model.run();
  CHECK(model.uploaded == 3 * ChainModel::kSize);
  CHECK(model.timeOfHealthy() < ChainModel::kOneUpload * 3.2);
}

TEST_CASE("chain: a seed spares the upload, unless it has lost the pack") {
  for (const bool has_pack : {true, false}) {
    ChainModel model(hostsInZones(4, 1));
    model.hosts[0].is_seed = true;
    model.nodes[0] = has_pack ? ChainModel::Node{.offset = ChainModel::kSize}
                              : ChainModel::Node{.fault = ChainFault::kFull};
    model.run();
    CHECK(model.uploaded == (has_pack ? 0 : ChainModel::kSize));
    CHECK(model.timeOfHealthy() < ChainModel::kOneUpload * 1.05);
  }
}

// run() asserts that the chain ends, and that each host has the pack or has left.
TEST_CASE("chain: any mix of faults comes to an end") {
  for (unsigned seed = 1; seed <= 100; ++seed) {
    INFO("seed ", seed);
    std::mt19937 random(seed);
    const size_t count = 2 + random() % 10;
    ChainModel model(hostsInZones(count, 1 + random() % 3));
    model.are_zones_cut = random() % 4 == 0;
    for (ChainModel::Node& one : model.nodes) {
      const auto fault = static_cast<ChainFault>(random() % 8);
      const Millis since(static_cast<int64_t>(random() % 35'000));
      if (random() % 3 == 0) one = {.fault = fault, .since = since};
    }
    // If all hosts fall silent, the time limit of their sessions ends the chain.
    model.nodes[random() % count] = {};
    model.run(random() % 2 == 0);
  }
}

}  // namespace
}  // namespace cctl::ops
