#include "shim/monitor/usage_sampler.h"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <charconv>

#include "shim/os/proc.h"

namespace cctl::shim {
namespace {

// A rate needs two readings whose distance is within these bounds.
constexpr Millis kShortestSpan{250};
constexpr Millis kLongestSpan{60'000};
constexpr int kProcessesPerTurn = 32;

uint64_t growth(uint64_t before, uint64_t now) { return now > before ? now - before : 0; }

double secondsBetween(SteadyTime from, SteadyTime to) {
  return std::chrono::duration<double>(to - from).count();
}

uint64_t ratePerSecond(uint64_t before, uint64_t now, double seconds) {
  return static_cast<uint64_t>(static_cast<double>(growth(before, now)) / seconds);
}

uint32_t epochSeconds(WallTime time) {
  return static_cast<uint32_t>(
      std::chrono::duration_cast<std::chrono::seconds>(time.time_since_epoch()).count());
}

CpuTicks readCpuTicks() {
  const Fd file(::open("/proc/stat", O_RDONLY | O_CLOEXEC));
  std::array<char, 256> start{};
  const ssize_t got = file ? ::read(file.get(), start.data(), start.size()) : 0;
  return parseCpuTicks({start.data(), static_cast<size_t>(std::max<ssize_t>(got, 0))});
}

double busyFraction(CpuTicks before, CpuTicks now) {
  const uint64_t total = growth(before.total, now.total);
  if (total == 0) return 0;
  return std::min(1.0,
                  static_cast<double>(growth(before.busy, now.busy)) / static_cast<double>(total));
}

protocol::HostSample hostSampleOf(const HostFigures& figures, double cpu) {
  return {cpu, growth(figures.memory_available, figures.memory_total), figures.memory_total,
          growth(figures.disk_free, figures.disk_total), figures.disk_total};
}

}  // namespace

// The fields are user, nice, system, idle, iowait, irq, softirq and steal. The guest times that
// follow are already part of user and nice.
CpuTicks parseCpuTicks(std::string_view text) {
  CpuTicks ticks;
  text = text.substr(0, text.find('\n'));
  for (int field = 0; field < 8; ++field) {
    text.remove_prefix(std::min(text.find_first_of("0123456789"), text.size()));
    uint64_t value = 0;
    const auto parsed = std::from_chars(text.data(), text.data() + text.size(), value);
    text.remove_prefix(static_cast<size_t>(parsed.ptr - text.data()));
    ticks.total += value;
    if (field != 3 && field != 4) ticks.busy += value;
  }
  return ticks;
}

UsageSampler::UsageSampler(EventLoop& loop, std::string root, ListProcesses list,
                           OnSample on_sample)
    : loop_(loop),
      root_(std::move(root)),
      list_(std::move(list)),
      on_sample_(std::move(on_sample)) {}

void UsageSampler::setRecording(bool recording) {
  if (recording == interval_.pending()) return;
  if (recording) {
    expiry_.reset();
    interval_ = loop_.after(kInterval, [this] { tick(); });
    return measure();
  }
  interval_.reset();
  expiry_ = loop_.after(kHistory, [this] {
    host_history_.clear();
    history_.clear();
  });
}

void UsageSampler::tick() {
  interval_ = loop_.after(kInterval, [this] { tick(); });
  record_due_ = true;
  measure();
}

protocol::HostSample UsageSampler::hostNow() const {
  const bool is_recent = !latest_.host.empty() && loop_.now() - latest_at_ < kLongestSpan;
  return hostSampleOf(hostFigures(root_), is_recent ? latest_.host.back().sample.cpu
                                                    : busyFraction({}, readCpuTicks()));
}

void UsageSampler::whenCurrent(std::function<void()> done) {
  const Millis max_age = interval_.pending() ? kInterval : kShortestSpan;
  if (!latest_.host.empty() && loop_.now() - latest_at_ <= max_age) return done();
  waiting_.push_back(std::move(done));
  measure();
}

void UsageSampler::measure() {
  if (step_.pending()) return;
  const bool is_too_early = previous_ && loop_.now() - previous_->at < kShortestSpan;
  step_ = loop_.after(is_too_early ? kShortestSpan : Millis(0), [this] {
    unread_ = list_();
    readSomeTrees();
  });
}

UsageSampler::Tree UsageSampler::readTree(const MainProcess& main) {
  const auto page_size = static_cast<uint64_t>(::sysconf(_SC_PAGESIZE));
  Tree tree;
  tree.instance = main.instance;
  for (const int pid : main.processes()) {
    const auto stat = readProcStat(pid);
    if (!stat) continue;
    const IoFigures io = ioFigures(pid);
    ++tree.processes;
    tree.memory += stat->rss_pages * page_size;
    tree.ticks += stat->user_ticks + stat->system_ticks + stat->reaped_ticks;
    tree.read += io.read;
    tree.written += io.written;
  }
  return tree;
}

void UsageSampler::readSomeTrees() {
  for (int processes = 0; !unread_.empty(); unread_.pop_back()) {
    if (processes >= kProcessesPerTurn) {
      step_ = loop_.after(Millis(1), [this] { readSomeTrees(); });
      return;
    }
    const Tree& tree = reading_.trees[unread_.back().pid] = readTree(unread_.back());
    processes += tree.processes;
  }
  finishReading();
}

// A process that `before` lacks has started since, so all of its usage falls into the span.
std::vector<protocol::InstanceUsage> UsageSampler::instanceUsage(const Reading& before,
                                                                 const Reading& now, WallTime at) {
  const double seconds = secondsBetween(before.at, now.at);
  const Tree none;
  std::map<protocol::InstanceRef, protocol::InstanceUsage> sums;
  for (const auto& [pid, tree] : now.trees) {
    const auto found = before.trees.find(pid);
    const Tree& old = found == before.trees.end() ? none : found->second;
    protocol::InstanceUsage& sum = sums[tree.instance];
    sum.instance = tree.instance;
    sum.processes += tree.processes;
    const Totals& totals = now.totals.at(tree.instance);
    sum.cpu_total = ticksToMillis(totals.ticks);
    sum.read_total = totals.read;
    sum.write_total = totals.written;
    sum.points.resize(1);
    protocol::UsagePoint& point = sum.points.front();
    point.at = at;
    point.cpu +=
        static_cast<double>(ticksToMillis(growth(old.ticks, tree.ticks)).count()) / 1000 / seconds;
    point.memory += tree.memory;
    point.read_rate += ratePerSecond(old.read, tree.read, seconds);
    point.write_rate += ratePerSecond(old.written, tree.written, seconds);
  }
  std::vector<protocol::InstanceUsage> usage;
  usage.reserve(sums.size());
  for (auto& [instance, sum] : sums) usage.push_back(std::move(sum));
  return usage;
}

void UsageSampler::addTotals(Reading& reading) {
  struct ByTree {
    std::map<int, uint64_t> ticks, read, written;
  };
  std::map<protocol::InstanceRef, ByTree> instances;
  for (const auto& [pid, tree] : reading.trees) {
    ByTree& counters = instances[tree.instance];
    counters.ticks[pid] = tree.ticks;
    counters.read[pid] = tree.read;
    counters.written[pid] = tree.written;
  }
  std::erase_if(sums_, [&](const auto& one) { return !instances.contains(one.first); });
  for (const auto& [instance, counters] : instances) {
    InstanceSums& sums = sums_[instance];
    reading.totals[instance] = {sums.ticks.update(counters.ticks), sums.read.update(counters.read),
                                sums.written.update(counters.written)};
  }
}

void UsageSampler::finishReading() {
  const HostFigures figures = hostFigures(root_);
  reading_.at = loop_.now();
  reading_.cpu = readCpuTicks();
  reading_.net_received = net_received_.update(figures.received_by_interface);
  reading_.net_sent = net_sent_.update(figures.sent_by_interface);
  addTotals(reading_);
  const std::optional<Reading> before = std::exchange(previous_, std::exchange(reading_, {}));
  const Reading& now = *previous_;
  if (!before || now.at - before->at > kLongestSpan) {
    if (record_due_ || !waiting_.empty()) measure();
    return;
  }

  const double seconds = secondsBetween(before->at, now.at);
  const protocol::HostUsage host{loop_.clock().wall(),
                                 hostSampleOf(figures, busyFraction(before->cpu, now.cpu)),
                                 ratePerSecond(before->net_received, now.net_received, seconds),
                                 ratePerSecond(before->net_sent, now.net_sent, seconds)};
  latest_ = {
      figures.cpus, now.net_received, now.net_sent, {host}, instanceUsage(*before, now, host.at)};
  latest_at_ = now.at;
  if (std::exchange(record_due_, false)) record();
  for (const auto& done : std::exchange(waiting_, {})) done();
}

void UsageSampler::record() {
  const protocol::HostUsage& host = latest_.host.back();
  host_history_.push_back(host);
  for (const protocol::InstanceUsage& usage : latest_.instances) {
    const protocol::UsagePoint& point = usage.points.back();
    history_[usage.instance].push_back({epochSeconds(point.at), static_cast<float>(point.cpu),
                                        static_cast<uint32_t>(point.memory >> 10),
                                        static_cast<float>(point.read_rate),
                                        static_cast<float>(point.write_rate)});
  }
  // The count bounds the history even if the wall clock is set back.
  constexpr auto kMaxPoints = static_cast<size_t>(kHistory / kInterval);
  const WallTime oldest = host.at - kHistory;
  while (host_history_.size() > kMaxPoints || host_history_.front().at < oldest)
    host_history_.pop_front();
  for (auto& [instance, points] : history_)
    while (points.size() > kMaxPoints ||
           (!points.empty() && points.front().at < epochSeconds(oldest)))
      points.pop_front();
  std::erase_if(history_, [](const auto& entry) { return entry.second.empty(); });
  on_sample_(host.sample);
}

std::vector<protocol::UsagePoint> UsageSampler::historyOf(
    const protocol::InstanceRef& instance) const {
  std::vector<protocol::UsagePoint> points;
  const auto found = history_.find(instance);
  if (found == history_.end()) return points;
  for (const StoredPoint& stored : found->second)
    points.push_back({WallTime(std::chrono::seconds(stored.at)), static_cast<double>(stored.cpu),
                      uint64_t{stored.memory_kib} << 10, static_cast<uint64_t>(stored.read_rate),
                      static_cast<uint64_t>(stored.write_rate)});
  return points;
}

protocol::UsageReply UsageSampler::report(const protocol::UsageRequest& request) const {
  // The latest sample ends each list, whether or not the history has it too.
  const auto prepend = [](const auto& history, auto& latest) {
    auto end = history.end();
    if (!history.empty() && epochSeconds(history.back().at) == epochSeconds(latest.front().at))
      --end;
    latest.insert(latest.begin(), history.begin(), end);
  };
  protocol::UsageReply reply = latest_;
  if (request.history) prepend(host_history_, reply.host);
  std::erase_if(reply.instances, [&](const protocol::InstanceUsage& usage) {
    return (!request.service.empty() && usage.instance.service != request.service) ||
           (request.index && usage.instance.index != *request.index);
  });
  if (request.history && !request.service.empty())
    for (protocol::InstanceUsage& usage : reply.instances)
      prepend(historyOf(usage.instance), usage.points);
  // An instance that no longer runs has only its history.
  if (request.history && request.index && reply.instances.empty()) {
    protocol::InstanceUsage ended;
    ended.instance = {request.service, *request.index};
    ended.points = historyOf(ended.instance);
    if (!ended.points.empty()) reply.instances.push_back(std::move(ended));
  }
  return reply;
}

}  // namespace cctl::shim
