#include "ops/engine/scheduler.h"

#include <algorithm>
#include <mutex>
#include <utility>

#include "ops/checkout/inventory_commit.h"
#include "ops/core/new_record.h"
#include "ops/core/probe.h"
#include "ops/core/recent_reads.h"
#include "ops/engine/start_turns.h"
#include "ops/engine/sync.h"
#include "ops/placement/host_sizes.h"
#include "ops/rendering/deployed.h"

namespace cctl::ops {
namespace {

constexpr Millis kWorkerPoll{20};
constexpr Millis kLongSerialRun{30'000};

std::string nameOf(const Inventory& inventory, const Task& task) {
  const ServiceName& first = task.services.front();
  return (task.services.size() > 1 ? inventory.applicationOf(first) : first).str();
}

// Says which service an event is about.
class TaskSink final : public EventSink {
 public:
  TaskSink(EventSink& next, std::string service) : next_(next), service_(std::move(service)) {}
  void onEvent(const OpEvent& event) override {
    OpEvent named = event;
    named.service = service_;
    next_.onEvent(named);
  }
  void onTransfer(const std::string& host, uint64_t sent, uint64_t total) override {
    next_.onTransferOf(service_, host, sent, total);
  }

 private:
  EventSink& next_;
  const std::string service_;
};

// Without the deployed manifests, any two tasks may conflict.
void findConflicts(const Operation& operation, TaskList& list) {
  Operation reader = operation;
  const Result<const ServiceMap*> deployed = servicesAsDeployed(reader);
  for (Task& task : list.tasks) task.runs_alone |= !deployed;
  const ServiceMap& services = deployed ? **deployed : operation.inventory().services;
  relateTasks(operation.inventory(), services, list.tasks);
  if (!list.is_cautious) return;
  addCautiousConflicts(operation.inventory(), services, list.tasks);
  if (!mayOverlap(list.tasks)) list.parallel = 1;
}

// Enters what each task uses on the hosts where it starts instances. A new instance counts with its
// memory limit.
FreeMemory measureMemory(Operation& operation, std::vector<Task>& tasks) {
  std::set<HostName> hosts;
  for (const Task& task : tasks)
    for (const auto& [host, count] : task.starts) hosts.insert(host);
  const std::vector<HostName> names(hosts.begin(), hosts.end());
  operation.fleet.begin(names, Need::kShim);
  FreeMemory free;
  for (const auto& [host, report] : probeAll(operation, connectedOf(operation.fleet, names), "")) {
    if (!report) continue;
    free[host] = report->status.memory_available;
    for (Task& task : tasks) {
      if (!task.starts.contains(host)) continue;
      for (const ServiceName& service : task.services) {
        uint64_t used = 0;
        for (const protocol::InstanceStatus& one : ofService(report->instances, service))
          used += std::max(one.rss, one.total_rss);
        if (const Manifest* manifest = operation.inventory().findService(service);
            manifest != nullptr && used == 0)
          used = manifest->limits.memory.value_or(0) * task.starts.at(host);
        task.memory[host] += used;
      }
    }
  }
  return free;
}

class TaskRunner {
 public:
  TaskRunner(Operation& operation, const TaskList& list, StartBounds bounds, FreeMemory free,
             const TaskWork& work)
      : operation_(operation),
        list_(list),
        bounds_(std::move(bounds)),
        free_(std::move(free)),
        work_(work) {}

  // Runs on each worker.
  void serve() {
    std::unique_lock lock(mutex_);
    while (!has_failed_) {
      const NextTask next = is_syncing_ ? NextTask{NextTask::Kind::kWait}
                                        : decideNextTask(list_.tasks, states_, bounds_,
                                                         list_.is_cautious ? &free_ : nullptr);
      if (next.kind == NextTask::Kind::kNone) return;
      if (next.kind == NextTask::Kind::kBegin) runTask(next.index, lock);
      if (next.kind == NextTask::Kind::kSync) syncEnded(lock);
      if (next.kind == NextTask::Kind::kWait && !awaitChange(lock)) return;
    }
  }

  TasksDone takeResult() { return std::move(done_); }

 private:
  using Lock = std::unique_lock<std::mutex>;

  // Ctrl-C does not end this wait, because it ends the tasks.
  bool awaitChange(Lock& lock) {
    const size_t seen = changes_;
    lock.unlock();
    while (changes_ == seen)
      if (!operation_.runtime().sleep(kWorkerPoll, nullptr)) return false;
    lock.lock();
    return true;
  }

  void runTask(size_t index, Lock& lock) {
    const Task& task = list_.tasks[index];
    TaskSink named(operation_.events, nameOf(operation_.inventory(), task));
    // With the command's own registers, it would take the locks of other tasks for its own.
    FencedRegisters own_locks(static_cast<registry::Registers&>(operation_.registers));
    Operation own =
        operation_.with(is_parallel_ ? named : operation_.events, remark_,
                        is_parallel_ && !list_.shares_locks ? own_locks : operation_.registers);
    own.deployed = deployed_;
    if (list_.tasks.size() > 1) own.recent = &recent_;
    std::set<ServiceName> names(task.services.begin(), task.services.end());
    for (const ServiceName& one : task.services) names.insert(own.inventory().applicationOf(one));
    own.command = withoutOtherSets(own.command, names);
    if (is_parallel_) own.on_locked = nullptr;
    if (is_parallel_ && list_.is_cautious) own.start_turns = &start_turns_;
    suggestParallel(index);
    setState(index, TaskState::kRunning);
    lock.unlock();
    const TaskEnd end = work_(index, own);
    lock.lock();
    has_failed_ |= end.has_failed;
    operation_.deaf.merge(own.deaf);
    operation_.failed_dependents.merge(own.failed_dependents);
    operation_.remark = own.remark;
    // What one of several tasks has read may lack the changes of the others.
    operation_.deployed = list_.tasks.size() == 1 ? own.deployed : nullptr;
    if (end.changed) {
      Changed& all = done_.unsynced ? *done_.unsynced : done_.unsynced.emplace();
      all.services.insert(end.changed->services.begin(), end.changed->services.end());
      all.taken_over.insert(end.changed->taken_over.begin(), end.changed->taken_over.end());
    }
    setState(index, end.changed ? TaskState::kUnsynced : TaskState::kDone);
  }

  // Tasks that end meanwhile are left to the next sync.
  void syncEnded(Lock& lock) {
    Changed changed = std::exchange(done_.unsynced, std::nullopt).value_or(Changed());
    std::ranges::replace(states_, TaskState::kUnsynced, TaskState::kDone);
    for (size_t i = 0; i < states_.size(); ++i) {
      const Task& task = list_.tasks[i];
      if (states_[i] == TaskState::kRunning)
        changed.busy.insert(task.touched.begin(), task.touched.end());
      // A recovery by the sync would outdate the plan of a task that has the same to do.
      if (states_[i] == TaskState::kWaiting && task.runs_alone)
        changed.busy.insert(task.services.begin(), task.services.end());
    }
    Operation own = operation_;
    operation_.deaf.clear();  // the sync tries them again
    is_syncing_ = true;
    lock.unlock();
    Propagation propagation = syncAfterChange(own, changed, list_.settings);
    lock.lock();
    done_.so_far.add(std::move(propagation));
    operation_.deaf.merge(own.deaf);
    recent_.forget();
    is_syncing_ = false;
    ++changes_;
  }

  void setState(size_t index, TaskState state) {
    states_[index] = state;
    ++changes_;
    if (list_.tasks.size() == 1) return;
    ServiceProgress progress{.total = states_.size()};
    for (size_t i = 0; i < states_.size(); ++i)
      if (states_[i] > TaskState::kRunning)
        ++progress.done;
      else if (states_[i] == TaskState::kRunning && is_parallel_)
        progress.running.push_back(nameOf(operation_.inventory(), list_.tasks[i]));
    operation_.events.onProgress(progress);
  }

  void suggestParallel(size_t index) {
    if (list_.parallel > 0 || list_.by_default > 1 || index == 0 || !serial_run_.passed() ||
        std::ranges::count(list_.tasks[index].follows, index - 1) > 0 ||
        !operation_.reported->isNew("--parallel"))
      return;
    operation_.events.step(
        "", "services change one after another; --parallel N changes N independent ones at once");
  }

  Operation& operation_;
  const TaskList& list_;
  const StartBounds bounds_;
  const FreeMemory free_;
  StartTurns start_turns_{bounds_};
  const TaskWork& work_;
  const bool is_parallel_ = list_.workers() > 1;
  const std::shared_ptr<const ServiceMap> deployed_ = operation_.deployed;
  const std::string remark_ = operation_.remark;
  const Timer serial_run_{operation_.runtime(), kLongSerialRun};
  RecentReads recent_{operation_.runtime()};
  std::atomic<size_t> changes_ = 0;

  std::mutex mutex_;  // guards what follows and the fields of `operation_`; never held in a request
  std::vector<TaskState> states_{list_.tasks.size(), TaskState::kWaiting};
  TasksDone done_;
  bool has_failed_ = false;
  bool is_syncing_ = false;
};

// Does what would otherwise happen on first use, on several threads.
Result<StartBounds> prepareForWorkers(Operation& operation, const TaskList& list) {
  if (operation.on_locked) CCTL_CHECK(operation.on_locked());
  (void)inventoryCommit(operation);  // whoever needs it handles its error
  std::map<HostName, size_t> starts;
  for (const Task& task : list.tasks)
    for (const auto& [host, count] : task.starts) starts[host] += count;
  return findStartBounds(operation, starts, list.parallel);
}

}  // namespace

Result<TasksDone> runTasks(Operation& operation, TaskList list, const TaskWork& work) {
  if (list.tasks.empty()) return TasksDone();
  if (list.is_cautious && list.tasks.size() > 1) findConflicts(operation, list);
  const size_t workers = list.workers();
  CCTL_TRY(StartBounds bounds, workers > 1 ? prepareForWorkers(operation, list) : StartBounds());
  if (!list.is_cautious && list.tasks.size() > 1) findConflicts(operation, list);
  FreeMemory free =
      list.is_cautious && workers > 1 ? measureMemory(operation, list.tasks) : FreeMemory();
  TaskRunner runner(operation, list, std::move(bounds), std::move(free), work);
  operation.runtime().forEach(workers, workers, [&](size_t) { runner.serve(); });
  if (list.tasks.size() > 1) operation.events.onProgress({});
  return runner.takeResult();
}

TaskTurn::TaskTurn(Runtime& runtime, std::atomic<bool>& is_taken) : is_taken_(is_taken) {
  while (is_taken_.exchange(true))
    if (!runtime.sleep(kWorkerPoll, nullptr)) return;
}

}  // namespace cctl::ops
