// Keeps a week of five-minute means on the disk, in one ring file for each series.
//
// Each point has its own checksum and is written in place, without a sync. Damage and a power loss
// therefore cost only the points that they touch, and no error is reported.
#pragma once

#include <array>
#include <map>
#include <string>

#include "protocol/records.h"

namespace cctl::shim {

class SeriesStore {
 public:
  static constexpr size_t kMostSeries = 500;

  explicit SeriesStore(std::string dir) : dir_(std::move(dir)) {}

  // The mean of a step is weighted by `weight`.
  void add(const protocol::SeriesKey& key, WallTime at, const std::vector<double>& values,
           double weight = 1);
  // Writes the steps that have ended by then. WallTime::max() writes all.
  void write(WallTime until);
  // Removes the series without a point in the last week, and the oldest beyond kMostSeries.
  void prune(WallTime now) const;
  protocol::SeriesReply read(const protocol::SeriesRequest& request, WallTime now) const;

 private:
  using Values = std::array<double, protocol::kSeriesValues>;
  struct Step {
    WallTime end{};
    Values sums{};
    double weight = 0;
  };
  void writeStep(const std::string& name, const Step& step) const;

  const std::string dir_;
  std::map<std::string, Step> open_;  // by file name
};

}  // namespace cctl::shim
