#include "shim/os/cgroup.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <charconv>
#include <cstring>

#include "base/file.h"
#include "base/split.h"

namespace cctl::shim {
namespace {

constexpr int kPeriod = 100'000;  // microseconds in which the processor time is counted

// Control files are written in one piece and report what they do not like.
Result<void> writeControl(const std::string& path, const std::string& value) {
  CCTL_TRY(const Fd file, openFile(path, O_WRONLY));
  if (::write(file.get(), value.data(), value.size()) == static_cast<ssize_t>(value.size()))
    return {};
  return failErrno(errno, path);
}

Result<void> makeGroup(const std::string& dir) {
  if (::mkdir(dir.c_str(), 0755) == 0 || errno == EEXIST) return {};
  return failErrno(errno, dir);
}

// Group names hold no '/': "svc/0/3" is one group.
std::string flat(std::string name) {
  std::replace(name.begin(), name.end(), '/', '.');
  return name;
}

bool hasWord(const std::string& text, std::string_view word) {
  const std::string padded = " " + text + " ";
  std::string clean = padded;
  std::replace(clean.begin(), clean.end(), '\n', ' ');
  return clean.find(" " + std::string(word) + " ") != std::string::npos;
}

std::vector<int> parsePids(const std::string& text) {
  std::vector<int> pids;
  const char* at = text.data();
  const char* const end = at + text.size();
  while (at < end) {
    int pid = 0;
    at = std::max(std::from_chars(at, end, pid).ptr, at) + 1;
    if (pid > 0) pids.push_back(pid);
  }
  return pids;
}

}  // namespace

Cgroups::Cgroups(std::string mount, std::string self, std::string owner)
    : mount_(std::move(mount)), self_(std::move(self)), parent_("clusterctl-" + owner) {}

Cgroups::~Cgroups() {
  for (const Controller* controller : {&memory_, &cpu_})
    if (!controller->above.empty()) ::rmdir(parentOf(*controller).c_str());
}

const CgroupKind& Cgroups::kind() {
  if (!std::exchange(detected_, true)) detect();
  return kind_;
}

// Of version 1, by lines of /proc/self/cgroup: "4:memory:/path".
std::string Cgroups::ownGroup(const std::string& controller) const {
  size_t at = 0;
  while (at < self_.size()) {
    const size_t end = std::min(self_.find('\n', at), self_.size());
    const std::string line = self_.substr(at, end - at);
    at = end + 1;
    const size_t first = line.find(':');
    const size_t second = first == std::string::npos ? first : line.find(':', first + 1);
    if (second == std::string::npos) continue;
    std::string controllers = line.substr(first + 1, second - first - 1);
    std::replace(controllers.begin(), controllers.end(), ',', ' ');
    const std::string path = line.substr(second + 1);
    if (hasWord(controllers, controller)) return path == "/" ? "" : path;
  }
  return "";
}

void Cgroups::detect() {
  unified_ = exists(mount_ + "/cgroup.controllers");
  memory_ = detectController("memory");
  cpu_ = detectController("cpu");
  if (!memory_.above.empty() || !cpu_.above.empty())
    kind_.name = unified_ ? "v2" : "v1";
  else
    kind_.problem = memory_.problem.empty() ? cpu_.problem : memory_.problem;
}

// With version 2 not below the shim's own group, although systemd would delegate that: a group that
// hands controllers down may hold no processes, so that systemd could start no shim in it while
// limited services outlive the last one. At the top they are in nobody's way, as those of runc's
// cgroupfs driver.
Cgroups::Controller Cgroups::detectController(const std::string& name) {
  const auto lacks = [&](std::string problem) { return Controller{name, "", std::move(problem)}; };
  std::string above = mount_;
  if (!unified_) {
    above += "/" + name;
    if (!exists(above)) return lacks(fmt::format("no {} controller is mounted", name));
    above += ownGroup(name);
  } else {
    const auto has = [&](const char* file) {
      return hasWord(readFile(mount_ + file, 4096).value_or(""), name);
    };
    if (!has("/cgroup.controllers"))
      return lacks(fmt::format("the {} controller is not handed down to {}", name, mount_));
    // The top of a container is a group like others (it has a type), and its processes are in it.
    if (exists(mount_ + "/cgroup.type") && !has("/cgroup.subtree_control"))
      return lacks(fmt::format("this container does not hand its {} controller down", name));
  }
  if (::access(above.c_str(), W_OK) != 0)
    return lacks(fmt::format("{}: {}", above, std::strerror(errno)));
  return {name, above, ""};
}

Result<void> Cgroups::makeParent(const Controller& controller) {
  CCTL_CHECK(makeGroup(parentOf(controller)));
  if (!unified_) return {};
  for (const std::string& dir : {controller.above, parentOf(controller)})
    CCTL_CHECK(writeControl(dir + "/cgroup.subtree_control", "+" + controller.name));
  return {};
}

void Cgroups::limit(const Controller& controller, const std::string& name, const std::string& file,
                    const std::string& value, const std::string& what, Group& group) {
  if (controller.above.empty()) {
    group.not_applied.push_back(fmt::format("{}: {}", what, controller.problem));
    return;
  }
  const std::string dir = parentOf(controller) + "/" + flat(name);
  auto done = makeParent(controller);
  if (done) done = makeGroup(dir);
  if (done) done = writeControl(dir + "/" + file, value);
  if (!done) group.not_applied.push_back(fmt::format("{}: {}", what, done.error().message));
}

void Cgroups::join(const Controller& controller, const std::string& name, Group& group) {
  if (controller.above.empty()) return;
  auto file = openFile(parentOf(controller) + "/" + flat(name) + "/cgroup.procs", O_WRONLY);
  if (file) group.join.push_back(std::move(*file));
}

Cgroups::Group Cgroups::make(const std::string& name, const CgroupLimits& limits) {
  Group group;
  kind();
  if (limits.memory)
    limit(memory_, name, unified_ ? "memory.max" : "memory.limit_in_bytes",
          std::to_string(*limits.memory), "limits.memory", group);
  if (limits.cpu) {
    const int64_t quota = int64_t{*limits.cpu} * kPeriod / 1000;
    if (unified_) {
      limit(cpu_, name, "cpu.max", fmt::format("{} {}", quota, kPeriod), "limits.cpu", group);
    } else {
      const size_t before = group.not_applied.size();
      limit(cpu_, name, "cpu.cfs_period_us", std::to_string(kPeriod), "limits.cpu", group);
      if (group.not_applied.size() == before)  // one reason is enough
        limit(cpu_, name, "cpu.cfs_quota_us", std::to_string(quota), "limits.cpu", group);
    }
  }
  // With version 2 both controllers' group is one.
  if (limits.memory || unified_) join(memory_.above.empty() ? cpu_ : memory_, name, group);
  if (limits.cpu && !unified_) join(cpu_, name, group);
  return group;
}

std::vector<int> Cgroups::members(const std::string& name) {
  kind();
  // With version 1 it is there for the controllers that limit something; both hold the same then.
  for (const Controller* controller : {&memory_, &cpu_}) {
    if (controller->above.empty()) continue;
    const auto text =
        readFile(parentOf(*controller) + "/" + flat(name) + "/cgroup.procs", 1u << 20);
    if (text) return parsePids(*text);
  }
  return {};
}

// A line "oom_kill 2" of either version.
uint64_t Cgroups::killedForMemory(const std::string& name) {
  static constexpr std::string_view kLine = "\noom_kill ";
  kind();
  if (memory_.above.empty()) return 0;
  const std::string file = unified_ ? "memory.events" : "memory.oom_control";
  const auto text = readFile(fmt::format("{}/{}/{}", parentOf(memory_), flat(name), file), 4096);
  const size_t at = text ? text->find(kLine) : std::string::npos;
  uint64_t count = 0;
  if (at != std::string::npos)
    std::from_chars(text->data() + at + kLine.size(), text->data() + text->size(), count);
  return count;
}

Cgroups::MemoryUse Cgroups::memoryUse(const std::string& name) {
  kind();
  if (memory_.above.empty()) return {};
  const auto number = [&](const char* file, const std::string& label) {
    const std::string path = fmt::format("{}/{}/{}", parentOf(memory_), flat(name), file);
    const std::string text = "\n" + readFile(path, 1U << 16).value_or("");
    uint64_t value = 0;
    if (const size_t at = text.find("\n" + label); at != std::string::npos)
      std::from_chars(text.data() + at + 1 + label.size(), text.data() + text.size(), value);
    return value;
  };
  if (unified_) return {number("memory.stat", "anon "), number("memory.swap.current", "")};
  return {number("memory.stat", "total_rss "), number("memory.stat", "total_swap ")};
}

// With version 1, a relative path starts at the caller's own group.
std::string Cgroups::runtimePath(const std::string& name) {
  kind();
  return fmt::format("{}{}/{}", unified_ ? "/" : "", parent_, flat(name));
}

bool Cgroups::removeEverywhere(const std::string& name) {
  const std::string path = runtimePath(name);
  const auto removed = [](const std::string& dir) {
    return ::rmdir(dir.c_str()) == 0 || errno != EBUSY;
  };
  if (unified_) return removed(mount_ + path);
  bool all = true;
  for (const std::string_view line : splitAt(self_, "\n")) {
    const std::vector<std::string_view> fields = splitAt(line, ":");  // "1:name=systemd:/own"
    if (fields.size() < 3) continue;
    const std::string_view hierarchy =
        fields[1].empty() ? "unified" : fields[1].substr(fields[1].find('=') + 1);
    all &= removed(fmt::format("{}/{}{}/{}", mount_, hierarchy, fields[2], path));
  }
  return all;
}

void Cgroups::remove(const std::string& name) {
  for (const Controller* controller : {&memory_, &cpu_})
    if (!controller->above.empty()) ::rmdir((parentOf(*controller) + "/" + flat(name)).c_str());
}

}  // namespace cctl::shim
