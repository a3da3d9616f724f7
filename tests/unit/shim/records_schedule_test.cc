// Seeded schedules of restarts, kills, pauses and damaged files for a host's records.
#include <doctest/doctest.h>

#include <algorithm>
#include <memory>
#include <random>
#include <set>

#include "base/file.h"
#include "shim/records/series_store.h"
#include "shim/records/use_log.h"
#include "support.h"

namespace cctl::shim::records_schedule_test {
namespace {

using std::chrono::days;
using std::chrono::hours;
using std::chrono::minutes;
using std::chrono::seconds;

constexpr WallTime kStart = WallTime(days(20'000)) - hours(1);
const protocol::SeriesKey kSeries{protocol::kHostSeries};

// Each point has a value of its own, so that a misplaced one shows.
double valueOfStep(WallTime end) {
  const int64_t step = (end - kStart) / protocol::kSeriesStep;
  return static_cast<double>(step);
}

class Schedule {
 public:
  explicit Schedule(unsigned seed) : random_(seed) { start(); }

  void step() {
    now_ += seconds(30);
    uses_->add({"db", protocol::kLinkUse, std::to_string(used_at_.size()), 1, now_});
    used_at_.push_back(now_);
    const WallTime end =
        now_ - now_.time_since_epoch() % protocol::kSeriesStep + protocol::kSeriesStep;
    series_->add(kSeries, now_, {valueOfStep(end)});
    unwritten_.insert(end);
    now_ += seconds(30);
    uses_->cover(now_);
    const auto event = random_() % 40;
    if (event < 8) write();
    if (event == 0 || event == 8) start();  // an orderly restart, or a kill
    if (event == 9) now_ += hours(random_() % 12) + minutes(5);
    if (event == 10) damage();
  }

  // A time that the record claims to cover lacks no use, and no use is counted twice. Returns the
  // number of uses in such times.
  size_t checkUses() const {
    protocol::UsesReply reply;
    for (WallTime day = std::chrono::floor<days>(kStart); day <= now_; day += days(1))
      uses_->read({"db", kStart}, day, reply);
    std::set<size_t> counted;
    for (const protocol::ServiceUse& use : reply.uses) {
      REQUIRE(use.count == 1);
      REQUIRE(use.last == used_at_.at(std::stoul(use.client)));
      counted.insert(std::stoul(use.client));
    }
    size_t covered = 0;
    for (size_t i = 0; i < used_at_.size(); ++i) {
      const auto covers = [&](const protocol::TimeSpan& span) {
        return span.from < used_at_[i] && used_at_[i] < span.to;
      };
      if (std::ranges::none_of(reply.recorded, covers)) continue;
      REQUIRE(counted.contains(i));
      ++covered;
    }
    return covered;
  }

  // No point is wrong, and each that was written after the last damage is there.
  void checkSeries() const {
    std::set<WallTime> found;
    for (const protocol::SeriesPoint& point :
         series_->read({kSeries, kStart}, now_ + protocol::kSeriesStep).points) {
      REQUIRE(point.values[0] == valueOfStep(point.at));
      found.insert(point.at);
    }
    REQUIRE(std::ranges::includes(found, written_));
  }

 private:
  void start() {
    now_ += seconds(random_() % 60 + 1);
    uses_ = std::make_unique<UseLog>(dir_.path() + "/uses");
    series_ = std::make_unique<SeriesStore>(dir_.path() + "/series");
    uses_->cover(now_);
    unwritten_.clear();
  }

  void write() {
    uses_->write();
    series_->write(WallTime::max());
    written_.merge(unwritten_);
  }

  // As a power loss leaves a file that was never synced.
  void damage() {
    const bool hits_series = random_() % 2 == 0;
    const std::string dir = dir_.path() + (hits_series ? "/series/" : "/uses/");
    const auto names = listDir(dir).value_or(std::vector<std::string>());
    if (names.empty()) return;
    const std::string path = dir + names[random_() % names.size()];
    std::string bytes = readFile(path).value();
    const size_t size = bytes.size();
    bytes.resize(random_() % (size + 1));
    if (random_() % 2 == 0) bytes.resize(size);
    REQUIRE(replaceFile(path, bytes));
    if (hits_series) written_.clear();
    start();
  }

  const TempDir dir_;
  std::mt19937 random_;
  WallTime now_ = kStart;
  std::unique_ptr<UseLog> uses_;
  std::unique_ptr<SeriesStore> series_;
  std::vector<WallTime> used_at_;  // by the client's name
  std::set<WallTime> unwritten_;
  std::set<WallTime> written_;
};

TEST_CASE("records: no schedule of faults makes them claim more than they have") {
  size_t covered = 0;
  for (unsigned seed = 1; seed <= 50; ++seed) {
    CAPTURE(seed);
    Schedule schedule(seed);
    for (int step = 0; step < 150; ++step) schedule.step();
    covered += schedule.checkUses();
    schedule.checkSeries();
  }
  CHECK(covered > 50 * 150 / 2);
}

}  // namespace
}  // namespace cctl::shim::records_schedule_test
