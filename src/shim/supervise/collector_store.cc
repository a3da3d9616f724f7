#include "shim/supervise/collector_store.h"

#include <sys/stat.h>

#include <charconv>

#include "base/file.h"
#include "base/split.h"
#include "model/core/host_paths.h"
#include "shim/supervise/cores.h"

namespace cctl::shim {
namespace {

constexpr std::pair<Collector, const char*> kCollectorStores[] = {
    {Collector::kSystemd, "/var/lib/systemd/coredump"},
    {Collector::kApport, "/var/lib/apport/coredump"}};

std::optional<uint64_t> numberInCoreName(std::string_view text) {
  uint64_t number = 0;
  const auto [end, error] = std::from_chars(text.begin(), text.end(), number);
  return error == std::errc() && end == text.end() ? std::optional(number) : std::nullopt;
}

std::string withoutDashes(std::string_view id) {
  std::string text(id);
  std::erase(text, '-');
  return text;
}

// Microseconds, but some versions of systemd append six more zeros, and older ones may have only
// seconds. The leading digits are the same in each.
std::optional<WallTime> timeInCoreName(std::string_view stamp) {
  constexpr size_t kDigitsOfMillis = 13;
  std::string digits(stamp);
  digits.resize(kDigitsOfMillis, '0');
  const std::optional<uint64_t> millis = numberInCoreName(digits);
  if (!millis || stamp.size() < kDigitsOfMillis - 3) return std::nullopt;
  return WallTime(Millis(static_cast<int64_t>(*millis)));
}

bool isBootIdInCoreName(std::string_view field) {
  constexpr size_t kDigitsOfId = 32;
  const std::string id = withoutDashes(field);
  return id.size() == kDigitsOfId && id.find_first_not_of("0123456789abcdef") == std::string::npos;
}

}  // namespace

std::optional<Collector> collectorOfPattern(std::string_view pattern) {
  if (!pattern.starts_with('|') && !pattern.starts_with('@')) return std::nullopt;
  const auto has = [&](std::string_view part) { return pattern.contains(part); };
  if (has("apport")) return Collector::kApport;
  if (has("systemd") && has("coredump")) return Collector::kSystemd;
  return std::nullopt;
}

const char* collectorName(Collector collector) {
  return collector == Collector::kSystemd ? "systemd-coredump" : "apport";
}

// systemd-coredump: core.COMM.UID.BOOT.PID.TIME[.SUFFIX]
// apport:           core.EXE.UID.BOOT.PID.START_TICKS
// The program chooses COMM, so the fields are counted from the last boot ID.
std::optional<StoredCore> matchStoredCore(Collector collector, std::string_view name,
                                          WallTime written, const WantedCore& wanted) {
  const std::vector<std::string_view> fields = splitAt(name, ".");
  size_t boot = fields.size();
  while (boot > 0 && !isBootIdInCoreName(fields[--boot])) continue;
  if (boot < 3 || boot + 1 == fields.size() || fields.front() != "core") return std::nullopt;
  const auto uid = numberInCoreName(fields[boot - 1]);
  const bool is_of_this_boot = withoutDashes(fields[boot]) == withoutDashes(wanted.boot);
  if (!uid || numberInCoreName(fields[boot + 1]) != static_cast<uint64_t>(wanted.pid) ||
      (wanted.uid != 0 && *uid != wanted.uid) || is_of_this_boot != wanted.is_of_this_boot)
    return std::nullopt;
  const std::string_view stamp = boot + 2 < fields.size() ? fields[boot + 2] : "";
  StoredCore core{.at = written};
  if (collector == Collector::kSystemd) {
    core.at = timeInCoreName(stamp).value_or(written);
    if (fields.back().find_first_not_of("0123456789") != std::string_view::npos)
      core.compression = fields.back();
  } else if (const auto ticks = numberInCoreName(stamp);
             !ticks || boot + 3 != fields.size() ||
             (wanted.start_ticks != 0 && *ticks != wanted.start_ticks)) {
    return std::nullopt;
  }
  if (!isInLifetime(core.at, wanted.started, wanted.ended)) return std::nullopt;
  return core;
}

std::optional<StoredCore> findStoredCore(const WantedCore& wanted) {
  const std::string pid = fmt::format(".{}", wanted.pid);
  for (const auto& [collector, dir] : kCollectorStores)
    for (const std::string& name : listDir(dir).value_or(std::vector<std::string>())) {
      const std::string path = paths::join(dir, name);
      struct stat info{};
      if (!name.contains(pid) || ::lstat(path.c_str(), &info) != 0) continue;
      auto core = matchStoredCore(collector, name, timeOfKeptFile(std::nullopt, info), wanted);
      if (!core) continue;
      core->path = path;
      return core;
    }
  return std::nullopt;
}

}  // namespace cctl::shim
