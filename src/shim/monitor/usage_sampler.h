// Measures the resource usage of the host and its instances, and keeps the last hour of it.
#pragma once

#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "protocol/watch.h"
#include "shim/monitor/rising_sum.h"
#include "shim/os/event_loop.h"

namespace cctl::shim {

// The ticks of all CPUs since boot.
struct CpuTicks {
  uint64_t busy = 0;
  uint64_t total = 0;
};
// Parses the first line of /proc/stat. Waiting for I/O counts as idle.
CpuTicks parseCpuTicks(std::string_view text);

class UsageSampler {
 public:
  static constexpr Millis kInterval{15'000};
  static constexpr Millis kHistory{3'600'000};

  struct MainProcess {
    protocol::InstanceRef instance;
    int pid = 0;
    std::function<std::vector<int>()> processes;  // all of its instance
  };
  using ListProcesses = std::function<std::vector<MainProcess>()>;
  using OnSample = std::function<void(const protocol::HostSample&)>;

  // `loop` must outlive it. `on_sample` is called at each interval while it records.
  UsageSampler(EventLoop& loop, std::string root, ListProcesses list, OnSample on_sample);

  // Starts or stops sampling at intervals. While it is stopped, the sampler uses no CPU.
  void setRecording(bool recording);
  // The host's figures now. CPU is that of the latest sample, or else the average since boot.
  protocol::HostSample hostNow() const;
  // Calls `done` once report() has current figures: at once, or within about 250 ms.
  void whenCurrent(std::function<void()> done);
  protocol::UsageReply report(const protocol::UsageRequest& request) const;

 private:
  // The counters of a main process and its descendants.
  struct Tree {
    protocol::InstanceRef instance;
    int processes = 0;
    uint64_t memory = 0;
    uint64_t ticks = 0;
    uint64_t read = 0;
    uint64_t written = 0;
  };
  struct Totals {
    uint64_t ticks = 0;
    uint64_t read = 0;
    uint64_t written = 0;
  };
  // Over the trees of one instance. A tree's counters fall when a child ends that nobody waits for.
  struct InstanceSums {
    RisingSum<int> ticks, read, written;
  };
  struct Reading {
    SteadyTime at{};
    CpuTicks cpu;
    uint64_t net_received = 0;
    uint64_t net_sent = 0;
    std::map<int, Tree> trees;  // by main process
    std::map<protocol::InstanceRef, Totals> totals;
  };
  // A UsagePoint in half the space.
  struct StoredPoint {
    uint32_t at = 0;  // seconds since the epoch
    float cpu = 0;
    uint32_t memory_kib = 0;
    float read_rate = 0;
    float write_rate = 0;
  };

  static Tree readTree(const MainProcess& main);
  static std::vector<protocol::InstanceUsage> instanceUsage(const Reading& before,
                                                            const Reading& now, WallTime at);
  void tick();
  void measure();
  void readSomeTrees();
  void addTotals(Reading& reading);
  void finishReading();
  void record();
  std::vector<protocol::UsagePoint> historyOf(const protocol::InstanceRef& instance) const;

  EventLoop& loop_;
  const std::string root_;
  const ListProcesses list_;
  const OnSample on_sample_;
  Timer interval_;
  Timer step_;    // pending while a measurement is in progress
  Timer expiry_;  // of the history, once recording has stopped
  bool record_due_ = false;
  std::vector<std::function<void()>> waiting_;

  std::vector<MainProcess> unread_;
  Reading reading_;
  std::optional<Reading> previous_;
  RisingSum<std::string> net_received_, net_sent_;
  std::map<protocol::InstanceRef, InstanceSums> sums_;  // of the instances that run
  protocol::UsageReply latest_;                         // with one point each
  SteadyTime latest_at_{};

  std::deque<protocol::HostUsage> host_history_;
  std::map<protocol::InstanceRef, std::deque<StoredPoint>> history_;
};

}  // namespace cctl::shim
