// The points of the charts and the clients of services, as a host keeps them.
#include <doctest/doctest.h>

#include <filesystem>

#include "base/file.h"
#include "model/core/route.h"
#include "shim/records/client_sources.h"
#include "shim/records/series_store.h"
#include "shim/records/use_log.h"
#include "shim/supervise/supervisor.h"
#include "support.h"

namespace cctl::shim::records_test {
namespace {

using std::chrono::days;
using std::chrono::hours;
using std::chrono::minutes;

constexpr WallTime kMidnight{days(20'000)};
const protocol::SeriesKey kWeb0{protocol::kInstanceSeries, "web", "0"};

protocol::UsesReply usesOf(const UseLog& log, WallTime since, WallTime now) {
  protocol::UsesReply reply;
  for (WallTime day = std::chrono::floor<days>(since); day <= now; day += days(1))
    log.read({"db", since}, day, reply);
  return reply;
}

uintmax_t bytesBelow(const std::string& dir) {
  uintmax_t bytes = 0;
  for (const auto& entry : std::filesystem::recursive_directory_iterator(dir))
    if (entry.is_regular_file()) bytes += entry.file_size();
  return bytes;
}

TEST_CASE("series: means outlast a restart, and damage costs only its points") {
  const TempDir dir;
  SeriesStore store(dir.path());
  store.add(kWeb0, kMidnight, {1}, 3);
  store.add(kWeb0, kMidnight + minutes(1), {5});
  store.add(kWeb0, kMidnight + minutes(6), {7});
  store.add({protocol::kInstanceSeries, "web", "1"}, kMidnight, {10});
  store.write(WallTime::max());
  const auto read = [&](const protocol::SeriesKey& key, Millis later = hours(1)) {
    return SeriesStore(dir.path()).read({key, kMidnight}, kMidnight + later).points;
  };
  REQUIRE(read(kWeb0).size() == 2);
  CHECK(read(kWeb0)[0].at == kMidnight + minutes(5));
  CHECK(read(kWeb0)[0].values[0] == 2);
  CHECK(read({protocol::kInstanceSeries, "web"})[0].values[0] == 12);
  CHECK(read({protocol::kInstanceSeries, "we"}).empty());
  CHECK(read(kWeb0, days(8)).empty());

  for (const auto& entry : std::filesystem::directory_iterator(dir.path())) {
    std::string bytes = readFile(entry.path()).value();
    bytes[bytes.size() - 10] ^= 1;
    REQUIRE(replaceFile(entry.path(), bytes));
  }
  REQUIRE(read(kWeb0).size() == 1);
  CHECK(read(kWeb0)[0].values[0] == 2);
}

TEST_CASE("uses: counts continue across a restart and midnight, and a pause is a gap") {
  const TempDir dir;
  const auto run = [&](Millis from, Millis to) {
    UseLog log(dir.path());
    for (Millis time = from; time <= to; time += minutes(1)) {
      log.cover(kMidnight + time);
      log.add({"db", protocol::kLinkUse, "web", 1, kMidnight + time});
    }
    log.write();
    return log;
  };
  run(hours(22), hours(22) + minutes(9));
  const UseLog log = run(hours(23), hours(25));
  protocol::UsesReply reply = usesOf(log, kMidnight, kMidnight + hours(25));
  REQUIRE(reply.uses.size() == 1);
  CHECK(reply.uses[0].count == 10 + 121);
  CHECK(reply.uses[0].last == kMidnight + hours(25));
  CHECK(reply.recorded ==
        std::vector<protocol::TimeSpan>{{kMidnight + hours(22), kMidnight + hours(22) + minutes(9)},
                                        {kMidnight + hours(23), kMidnight + hours(25)}});
  CHECK(usesOf(log, kMidnight + hours(24), kMidnight + hours(25)).uses.at(0).count == 61);

  REQUIRE(replaceFile(dir.path() + "/" + listDir(dir.path()).value().front(), "{damaged"));
  reply = usesOf(log, kMidnight, kMidnight + hours(25));
  CHECK(reply.uses.at(0).count == 61);
  CHECK(reply.recorded.at(0).from == kMidnight + hours(24));
}

TEST_CASE("uses: what a killed shim has not written is a gap, however short") {
  const TempDir dir;
  UseLog killed(dir.path());
  killed.cover(kMidnight);
  killed.write();
  UseLog next(dir.path());
  next.cover(kMidnight + Millis(20'000));
  CHECK(usesOf(next, kMidnight, kMidnight).recorded.size() == 2);
}

TEST_CASE("uses: a crowd of direct clients hides no link") {
  const TempDir dir;
  UseLog log(dir.path());
  for (int i = 0; i < 500; ++i)
    log.add({"db", protocol::kDirectUse, fmt::format("2001:db8::{}", i), 1, kMidnight});
  log.add({"db", protocol::kLinkUse, "web", 1, kMidnight});
  const protocol::UsesReply reply = usesOf(log, kMidnight, kMidnight);
  REQUIRE(reply.uses.size() == UseLog::kMostClientsOfKind + 2);
  CHECK(reply.uses[UseLog::kMostClientsOfKind].client == protocol::kOtherClients);
  CHECK(reply.uses[UseLog::kMostClientsOfKind].count == 450);
  CHECK(reply.uses.back().client == "web");
}

// A ring file has its full size once its last slot was written, so a few points a day will do. The
// week's last point is one of them.
TEST_CASE("records: 60 days of 100 instances stay small, and stop growing") {
  const TempDir dir;
  SeriesStore series(dir.path() + "/series");
  UseLog uses(dir.path() + "/uses");
  std::vector<uintmax_t> sizes;
  for (WallTime day = kMidnight; day < kMidnight + days(60); day += days(1)) {
    for (int i = 0; i < 100; ++i) {
      const std::string service = fmt::format("service-{:03}", i);
      const int64_t step = day.time_since_epoch() / protocol::kSeriesStep;
      const int64_t to_last_slot = 2'015 - step % 2'017;
      for (const int64_t offset : {int64_t{0}, std::clamp<int64_t>(to_last_slot, 0, 287)})
        series.add({protocol::kInstanceSeries, service, "0"}, day + offset * protocol::kSeriesStep,
                   {1});
      for (int hour = 0; hour < 24 && i < 10; ++hour)
        uses.add({service, protocol::kLinkUse, "a-client", 100'000, day + hours(hour)});
    }
    series.write(WallTime::max());
    series.prune(day + days(1));
    uses.write();
    sizes.push_back(bytesBelow(dir.path()));
  }
  CHECK(sizes[59] == sizes[50]);

  UseLog busy(dir.path() + "/busy");
  for (size_t client = 0; client < UseLog::kMostClients; ++client)
    for (int hour = 0; hour < 24; ++hour)
      busy.add({fmt::format("service-{:03}", client / 20), protocol::kLinkUse,
                fmt::format("client-{:04}", client), 100'000, kMidnight + hours(hour)});
  busy.write();
  const uintmax_t most =
      sizes[59] + bytesBelow(dir.path() + "/busy") * (protocol::kUsesKept / days(1) + 1);
  MESSAGE("with 20 busy clients for each instance: ", most, " bytes");
  CHECK(most < 50'000'000);
  series.prune(kMidnight + days(68));
  CHECK(bytesBelow(dir.path() + "/series") == 0);
}

TEST_CASE("direct clients: neither health checks nor visitors are recorded") {
  const std::vector<Supervisor::Running> running = {
      {{"db", 0}, "1", 10, 1, {{"main", 5432}}, {}},
      {{kIngressService, 0}, "1", 11, 1, {{"http", 80}}, {}}};
  const auto established = TcpState::kEstablished;
  const std::vector<TcpSocket> sockets = {{"10.0.0.1", 5432, "10.0.0.7", 40'000, established, 1},
                                          {"10.0.0.1", 80, "192.0.2.1", 40'000, established, 2},
                                          {"127.0.0.1", 5432, "127.0.0.1", 40'001, established, 3},
                                          {"127.0.0.1", 40'001, "127.0.0.1", 5432, established, 4},
                                          {"0.0.0.0", 5432, "0.0.0.0", 0, TcpState::kListen, 5}};
  CHECK(findDirectPeers(sockets, running, {4}) == DirectPeers{{"db", "10.0.0.7"}});
}

}  // namespace
}  // namespace cctl::shim::records_test
