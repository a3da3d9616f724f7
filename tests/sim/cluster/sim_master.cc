#include "sim/cluster/sim_master.h"

#include "sim/cluster/master_link.h"

namespace cctl::opsim {
namespace {

constexpr Millis kFiberPoll{20};
constexpr Millis kRegistryGivesUp{2'000};

class FiberRuntime final : public ops::Runtime {
 public:
  FiberRuntime(Cluster& cluster, const Party& party)
      : world_(cluster.world), fibers_(cluster.fibers), party_(party) {}

  SteadyTime steady() const override { return SteadyTime(world_.now); }
  WallTime wall() const override { return world_.wall(); }
  Millis sinceBoot() const override { return world_.now; }

  Result<void> sleep(Millis duration, const CancelToken* cancel) override {
    for (const Millis end = world_.now + duration; world_.now < end;) {
      if (cancel != nullptr && cancel->cancelled()) return fail(Code::kCancelled, "interrupted");
      fibers_.waitUntil(std::min(end, world_.now + kFiberPoll * 5));
    }
    return {};
  }

  void forEach(size_t count, size_t at_once, const std::function<void(size_t)>& work) override {
    if (count == 1) return work(0);
    size_t next = 0;
    const size_t workers = std::min(count, at_once);
    size_t ended = 0;
    const auto is_working = [&] { return ended < workers; };
    for (size_t i = 0; i < workers; ++i)
      fibers_.spawn(&party_, [&] {
        while (next < count) work(next++);
        ++ended;
      });
    for (Millis pause(1); is_working(); pause = std::min(pause * 2, kFiberPoll))
      fibers_.wait(pause);
  }

  std::unique_ptr<ops::Ticker> every(Millis interval, std::function<bool()> task) override {
    auto ticker = std::make_unique<Repeater>();
    repeat(interval, ticker->task = std::make_shared<Task>(
                         Task{interval, std::move(task), fibers_.current()}));
    return ticker;
  }

 private:
  struct Task {
    Millis interval;
    std::function<bool()> run;
    std::shared_ptr<Fibers::Fiber> owner;
  };
  struct Repeater final : ops::Ticker {
    std::shared_ptr<Task> task;
  };

  void repeat(Millis delay, const std::weak_ptr<Task>& weak) {
    fibers_.at(world_.now + delay, &party_, [this, weak] {
      const std::shared_ptr<Task> task = weak.lock();
      if (!task) return;
      if (task->owner && task->owner->in_registry) return repeat(kFiberPoll, weak);
      if (task->run()) repeat(task->interval, weak);
    });
  }

  World& world_;
  Fibers& fibers_;
  const Party& party_;
};

class FiberJobs final : public serve::Jobs {
 public:
  FiberJobs(Cluster& cluster, const Party& party) : cluster_(cluster), party_(party) {}

  void post(const std::string& key, Millis delay, std::function<void()> job) override {
    if (!alive_) return;
    const Millis due = cluster_.world.now + delay;
    const auto [entry, is_new] = waiting_.try_emplace(key, Job{due, {}});
    entry->second.run.swap(job);
    if (!is_new && entry->second.due <= due) return;
    entry->second.due = due;
    cluster_.fibers.at(due, &party_, [this, key, alive = std::weak_ptr(alive_)] {
      if (!alive.expired()) runIfDue(key);
    });
  }

  void stop() override {
    alive_.reset();
    std::exchange(waiting_, {});
    while (!running_.empty()) cluster_.fibers.wait(kFiberPoll);
  }

 private:
  struct Job {
    Millis due;
    std::function<void()> run;
  };

  void runIfDue(const std::string& key) {
    const auto job = waiting_.find(key);
    if (job == waiting_.end() || job->second.due > cluster_.world.now ||
        !running_.insert(key).second)
      return;
    cluster_.fibers.spawn(
        &party_, [this, key, run = std::move(waiting_.extract(job).mapped().run)]() mutable {
          std::exchange(run, nullptr)();
          running_.erase(key);
          runIfDue(key);
        });
  }

  Cluster& cluster_;
  const Party& party_;
  std::shared_ptr<int> alive_ = std::make_shared<int>();
  std::map<std::string, Job> waiting_;
  std::set<std::string> running_;
};

class MasterRegisters final : public registry::Registers {
 public:
  MasterRegisters(Cluster& cluster, std::string master)
      : cluster_(cluster), world_(cluster.world), master_(std::move(master)) {}

  Result<protocol::RegisterValue> read(const std::string& key) override {
    CCTL_CHECK(access());
    ++cluster_.master_reads[key];
    return world_.read(key);
  }

  Result<protocol::RegisterWriteReply> write(const std::string& key, uint64_t expected,
                                             JsonText value) override {
    CCTL_CHECK(access());
    const bool swapped = world_.write(key, expected, std::move(value));
    if (swapped && key != "leader" && !key.starts_with("lock/") && !key.starts_with("history/"))
      cluster_.log(fmt::format("{}: write {}", master_, key));
    return protocol::RegisterWriteReply{swapped, world_.read(key)};
  }

  Result<std::vector<std::string>> list(const std::string& prefix) override {
    CCTL_CHECK(access());
    std::vector<std::string> keys;
    for (const std::string& name : world_.keysBelow(prefix)) keys.push_back(prefix + name);
    return keys;
  }

  size_t concurrency() const override { return 1; }

 private:
  Result<void> access() {
    if (const std::shared_ptr<Fibers::Fiber> fiber = cluster_.fibers.current()) {
      fiber->in_registry = true;
      cluster_.fibers.wait(cluster_.hasQuorum(master_) ? Millis(1) : kRegistryGivesUp);
      fiber->in_registry = false;
    }
    if (cluster_.hasQuorum(master_)) return {};
    return fail(Code::kNoQuorum, "the registry has no quorum");
  }

  Cluster& cluster_;
  World& world_;
  const std::string master_;
};

std::shared_ptr<const Inventory> inventoryOfMaster(
    const Cluster& cluster, const std::shared_ptr<const Inventory>& inventory) {
  return cluster.setup.with_receivers ? Receivers::addTargets(*inventory) : inventory;
}

}  // namespace

SimMaster::SimMaster(Cluster& cluster, std::string master_name)
    : name(std::move(master_name)),
      clock(std::make_unique<FiberRuntime>(cluster, party)),
      dialer(makeFakeDialer(cluster, name, party)) {
  serve::MasterOptions options;
  options.name = name;
  options.ignored = cluster.mutant.ignored;
  options.log = [this, &cluster](const std::string& line) { cluster.log(name + "# " + line); };
  options.open_registers = [this, &cluster](registry::AcceptorLinks&, const Inventory&) {
    return Result<std::unique_ptr<registry::Registers>>(
        std::make_unique<MasterRegisters>(cluster, name));
  };
  options.runtime.clock = clock.get();
  options.runtime.make_jobs = [this, &cluster](const serve::JobOptions&) {
    return std::make_unique<FiberJobs>(cluster, party);
  };
  const serve::MasterRuntime runtime = options.runtime;
  supplied = cluster.world.inventory();
  master = serve::Master::start(inventoryOfMaster(cluster, supplied), *dialer, std::move(options));
  if (cluster.setup.with_receivers)
    alerts = std::make_unique<serve::AlertSender>(
        *master, runtime,
        [&cluster](const LeaderAlert& rule, const auto&, const auto& due, const auto&,
                   const auto*) { return cluster.receivers.receive(rule, due); });
}

void SimMaster::supply(const Cluster& cluster, const std::shared_ptr<const Inventory>& inventory) {
  if (std::exchange(supplied, inventory) != inventory)
    master->setInventory(inventoryOfMaster(cluster, inventory));
}

void SimMaster::stop() {
  alerts.reset();
  master.reset();
}

}  // namespace cctl::opsim
