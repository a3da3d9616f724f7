// Runs the services of one command, side by side where plan/tasks.h allows that. After a failure
// nothing new begins, and the tasks that run come to their end.
#pragma once

#include <atomic>
#include <functional>
#include <optional>
#include <vector>

#include "ops/checkout/checkout.h"
#include "ops/engine/transaction.h"
#include "ops/plan/tasks.h"

namespace cctl::ops {

struct TaskList {
  std::vector<Task> tasks{};  // in the order of the plan
  size_t parallel = 0;        // the operator's choice, or 0
  size_t by_default = 1;
  CheckoutUse settings = CheckoutUse::kIfCurrent;  // for the syncs
  bool shares_locks = false;                       // the command holds those of all tasks
  bool is_cautious = false;  // without `parallel`, the further rules of plan/tasks.h apply

  size_t workers() const { return std::min(tasks.size(), parallel > 0 ? parallel : by_default); }
};

struct TaskEnd {
  bool has_failed = false;
  std::optional<Changed> changed{};  // nullopt: it leaves nothing to sync
};

struct TasksDone {
  Propagation so_far{};
  std::optional<Changed> unsynced{};  // is left to the caller
};

// `work` gets a task's index and an operation of its own, and may run on several threads.
// Afterwards `operation` knows the hosts and dependent services that the tasks have lost. An error
// means that none was begun.
using TaskWork = std::function<TaskEnd(size_t, Operation&)>;
[[nodiscard]] Result<TasksDone> runTasks(Operation& operation, TaskList list, const TaskWork& work);

// Lets one task at a time use what they share. Unlike a mutex, it may be held across a request,
// because it waits through the runtime.
class TaskTurn {
 public:
  TaskTurn(Runtime& runtime, std::atomic<bool>& is_taken);
  ~TaskTurn() { is_taken_ = false; }
  TaskTurn(const TaskTurn&) = delete;
  TaskTurn& operator=(const TaskTurn&) = delete;

 private:
  std::atomic<bool>& is_taken_;
};

}  // namespace cctl::ops
