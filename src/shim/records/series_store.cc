#include "shim/records/series_store.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cstring>

#include "base/digest.h"
#include "base/file.h"
#include "base/split.h"
#include "model/core/host_paths.h"

namespace cctl::shim {
namespace {

using protocol::kSeriesKept;
using protocol::kSeriesStep;

constexpr char kSeriesFormat[] = "1";
constexpr auto kSeriesSlots = static_cast<uint32_t>(kSeriesKept / kSeriesStep) + 1;

struct SeriesSlot {
  uint32_t step = 0;  // the number of its end, counted from the epoch
  std::array<float, protocol::kSeriesValues> values{};
  uint32_t checksum = 0;

  uint32_t computeChecksum() const {
    return crc32c({reinterpret_cast<const char*>(this), offsetof(SeriesSlot, checksum)});
  }
};
static_assert(sizeof(SeriesSlot) == 28);

// KIND@SERVICE@SUBJECT@FORMAT. A route can be too long for a file name.
std::string seriesFileName(const protocol::SeriesKey& key) {
  return fmt::format("{}@{}@{:.16}@{}", key.kind, key.service,
                     key.subject.empty() ? "" : sha256Hex(key.subject), kSeriesFormat);
}

bool matchesSeries(const std::string& name, const std::string& pattern) {
  return std::ranges::equal(splitAt(name, "@"), splitAt(pattern, "@"),
                            [](std::string_view part, std::string_view wanted) {
                              return wanted.empty() || part == wanted;
                            });
}

}  // namespace

void SeriesStore::add(const protocol::SeriesKey& key, WallTime at,
                      const std::vector<double>& values, double weight) {
  const WallTime end = at - at.time_since_epoch() % kSeriesStep + kSeriesStep;
  const std::string name = seriesFileName(key);
  Step& step = open_[name];
  if (step.end != end) writeStep(name, std::exchange(step, {end}));
  for (size_t i = 0; i < values.size(); ++i) step.sums.at(i) += values[i] * weight;
  step.weight += weight;
}

void SeriesStore::write(WallTime until) {
  std::erase_if(open_, [&](const auto& one) {
    if (one.second.end > until) return false;
    writeStep(one.first, one.second);
    return true;
  });
}

// The file's time is that of its last point, for prune().
void SeriesStore::writeStep(const std::string& name, const Step& step) const {
  if (step.weight <= 0 || !makeDirs(dir_, 0700)) return;
  SeriesSlot slot{static_cast<uint32_t>(step.end.time_since_epoch() / kSeriesStep)};
  for (size_t i = 0; i < slot.values.size(); ++i)
    slot.values[i] = static_cast<float>(step.sums[i] / step.weight);
  slot.checksum = slot.computeChecksum();
  const Result<Fd> file = openFile(paths::join(dir_, name), O_WRONLY | O_CREAT | O_NONBLOCK, 0600);
  const auto offset = static_cast<off_t>(slot.step % kSeriesSlots * sizeof slot);
  if (!file || ::pwrite(file->get(), &slot, sizeof slot, offset) < 0) return;
  const timespec time{static_cast<time_t>(step.end.time_since_epoch().count() / 1000), 0};
  ::futimens(file->get(), std::array{time, time}.data());
}

void SeriesStore::prune(WallTime now) const {
  std::vector<std::pair<WallTime, std::string>> files;
  for (const std::string& name : listDir(dir_).value_or(std::vector<std::string>())) {
    struct stat info{};
    const std::string path = paths::join(dir_, name);
    if (::lstat(path.c_str(), &info) == 0)
      files.emplace_back(std::chrono::seconds(info.st_mtime), path);
  }
  std::ranges::sort(files, std::greater());
  for (size_t i = 0; i < files.size(); ++i)
    if (i >= kMostSeries || files[i].first < now - kSeriesKept) (void)removeTree(files[i].second);
}

protocol::SeriesReply SeriesStore::read(const protocol::SeriesRequest& request,
                                        WallTime now) const {
  const WallTime since = std::max(request.since, now - kSeriesKept);
  const std::string pattern = seriesFileName(request.key);
  std::map<WallTime, Values> sums;
  for (const std::string& name : listDir(dir_).value_or(std::vector<std::string>())) {
    if (!matchesSeries(name, pattern)) continue;
    const std::string bytes = readFile(paths::join(dir_, name), 1U << 20).value_or("");
    SeriesSlot slot;
    for (size_t offset = 0; offset + sizeof slot <= bytes.size(); offset += sizeof slot) {
      std::memcpy(&slot, bytes.data() + offset, sizeof slot);
      const WallTime at(slot.step * kSeriesStep);
      if (at < since || at > now || slot.checksum != slot.computeChecksum()) continue;
      Values& sum = sums[at];
      for (size_t i = 0; i < sum.size(); ++i) sum[i] += static_cast<double>(slot.values[i]);
    }
  }
  protocol::SeriesReply reply;
  for (const auto& [at, values] : sums)
    reply.points.push_back({at, {values.begin(), values.end()}});
  return reply;
}

}  // namespace cctl::shim
