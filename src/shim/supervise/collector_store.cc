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

}  // namespace

std::optional<Collector> collectorOfPattern(std::string_view pattern) {
  if (!pattern.starts_with('|') && !pattern.starts_with('@')) return std::nullopt;
  const auto has = [&](std::string_view part) { return pattern.find(part) != pattern.npos; };
  if (has("apport")) return Collector::kApport;
  if (has("systemd") && has("coredump")) return Collector::kSystemd;
  return std::nullopt;
}

const char* collectorName(Collector collector) {
  return collector == Collector::kSystemd ? "systemd-coredump" : "apport";
}

// systemd-coredump: core.COMM.UID.BOOT.PID.MICROSECONDS[.SUFFIX]
// apport:           core.EXE.UID.BOOT.PID.START_TICKS
// The program chooses COMM, so the fields are counted from the end.
std::optional<StoredCore> matchStoredCore(Collector collector, std::string_view name,
                                          WallTime written, const WantedCore& wanted) {
  std::vector<std::string_view> fields = splitAt(name, ".");
  StoredCore core{.at = written};
  if (collector == Collector::kSystemd && !numberInCoreName(fields.back())) {
    core.compression = fields.back();
    fields.pop_back();
  }
  if (fields.size() < 6 || fields.front() != "core") return std::nullopt;
  const auto uid = numberInCoreName(fields.end()[-4]);
  const bool is_of_this_boot = withoutDashes(fields.end()[-3]) == withoutDashes(wanted.boot);
  const auto pid = numberInCoreName(fields.end()[-2]);
  const auto stamp = numberInCoreName(fields.back());
  if (!uid || !stamp || pid != static_cast<uint64_t>(wanted.pid) ||
      (wanted.uid != 0 && *uid != wanted.uid) || is_of_this_boot != wanted.is_of_this_boot)
    return std::nullopt;
  if (collector == Collector::kSystemd)
    core.at = WallTime(Millis(static_cast<int64_t>(*stamp / 1000)));
  else if (wanted.start_ticks != 0 && *stamp != wanted.start_ticks)
    return std::nullopt;
  if (!isInLifetime(core.at, wanted.started, wanted.ended)) return std::nullopt;
  return core;
}

std::optional<StoredCore> findStoredCore(const WantedCore& wanted) {
  const std::string pid = fmt::format(".{}.", wanted.pid);
  for (const auto& [collector, dir] : kCollectorStores)
    for (const std::string& name : listDir(dir).value_or(std::vector<std::string>())) {
      const std::string path = paths::join(dir, name);
      struct stat info {};
      if (name.find(pid) == std::string::npos || ::lstat(path.c_str(), &info) != 0) continue;
      auto core = matchStoredCore(collector, name, timeOfKeptFile(std::nullopt, info), wanted);
      if (!core) continue;
      core->path = path;
      return core;
    }
  return std::nullopt;
}

}  // namespace cctl::shim
