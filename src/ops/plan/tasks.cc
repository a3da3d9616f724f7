#include "ops/plan/tasks.h"

#include <algorithm>

#include "model/config/master_service.h"
#include "model/render/member_uses.h"
#include "model/render/render.h"
#include "ops/plan/dependent_plan.h"

namespace cctl::ops {
namespace {

using ServiceEdges = std::map<ServiceName, std::set<ServiceName>>;

struct Relations {
  ServiceEdges needs{};
  ServiceEdges shares{};    // its application, and the owner of its data
  ServiceEdges renders{};   // the dependent services whose files have its endpoints
  ServiceEdges restarts{};  // those of them whose own endpoints then change
};

void addRelations(const Inventory& inventory, const Manifest& manifest, Relations& relations) {
  const ServiceName& service = manifest.service;
  relations.shares[service].insert(inventory.applicationOf(service));
  if (manifest.isGuest()) relations.shares[service].insert(manifest.data_of);
  if (manifest.depends_on.empty()) return;
  const std::vector<TemplateText> texts = templateTexts(manifest, inventory.templates);
  for (const ServiceName& needed : manifest.depends_on) {
    const OnChange action = actionFor(manifest, needed);
    relations.needs[service].insert(needed);
    if (action != OnChange::kNone || mayListInstances(texts, needed))
      relations.renders[needed].insert(service);
    if (action == OnChange::kRestart) relations.restarts[needed].insert(service);
  }
}

std::set<ServiceName> withNeighbors(const ServiceEdges& edges, const std::set<ServiceName>& from) {
  std::set<ServiceName> reached = from;
  for (const ServiceName& one : from)
    if (const auto next = edges.find(one); next != edges.end())
      reached.insert(next->second.begin(), next->second.end());
  return reached;
}

std::set<ServiceName> withAllReachable(const ServiceEdges& edges, std::set<ServiceName> reached) {
  for (size_t before = 0; before != reached.size();) {
    before = reached.size();
    reached = withNeighbors(edges, reached);
  }
  return reached;
}

template <typename Items, typename Item>
bool haveCommon(const Items& items, const std::set<Item>& others) {
  return std::ranges::any_of(items, [&](const Item& one) { return others.contains(one); });
}

bool fitsBounds(const Task& task, const std::map<HostName, size_t>& starting,
                const StartBounds& bounds) {
  return std::ranges::all_of(task.starts, [&](const auto& one) {
    const auto others = starting.find(one.first);
    return others == starting.end() || others->second + one.second <= bounds.of(one.first);
  });
}

bool fitsMemory(const Task& task, const FreeMemory& used, const FreeMemory& free) {
  return std::ranges::all_of(task.memory, [&](const auto& one) {
    const auto& [host, bytes] = one;
    return !used.contains(host) ||
           used.at(host) + bytes <= (free.contains(host) ? free.at(host) : 0);
  });
}

// A delicate task keeps its place in the order. That is no conflict, and so needs no sync.
bool awaitsDelicate(const std::vector<Task>& tasks, const std::vector<TaskState>& states,
                    size_t index) {
  for (size_t earlier = 0; earlier < index; ++earlier)
    if (states[earlier] <= TaskState::kRunning &&
        (tasks[earlier].is_delicate || tasks[index].is_delicate))
      return true;
  return false;
}

}  // namespace

void Task::claimPort(const HostName& host, int port) {
  claims.insert(fmt::format("port {} on {}", port, host));
}

void Task::claimFixedPorts(const HostName& host, const Manifest& manifest) {
  for (const Port& port : manifest.ports)
    if (port.fixed) claimPort(host, *port.fixed);
}

void Task::addStarts(const Plan& plan) {
  for (const Wave& wave : plan.waves) {
    const Plan part = planOf(wave.steps);
    std::map<HostName, size_t> of_wave;
    for (const Placed& one : itemsOf<StartStep>(part)) ++of_wave[one.host];
    for (const auto& [host, count] : of_wave) starts[host] = std::max(starts[host], count);
  }
}

void relateTasks(const Inventory& inventory, const ServiceMap& deployed, std::vector<Task>& tasks) {
  Relations relations;
  for (const ServiceMap* services : {&inventory.services, &deployed})
    for (const auto& [service, manifest] : *services) addRelations(inventory, manifest, relations);
  std::vector<std::set<ServiceName>> needs;
  for (Task& task : tasks) {
    const std::set<ServiceName> own(task.services.begin(), task.services.end());
    task.runs_alone |= std::ranges::any_of(own, [&](const ServiceName& one) {
      return inventory.isIngress(one) || isMasterService(inventory, one);
    });
    // A change of an owner's data stops and starts its guests.
    std::set<ServiceName> changing = own;
    for (const auto& [guest, shared] : relations.shares)
      if (haveCommon(own, shared)) changing.insert(guest);
    task.touched = withNeighbors(
        relations.shares,
        withNeighbors(relations.renders, withAllReachable(relations.restarts, changing)));
    needs.push_back(withAllReachable(relations.needs, own));
  }
  for (size_t i = 0; i < tasks.size(); ++i)
    for (size_t earlier = 0; earlier < i; ++earlier) {
      const Task& other = tasks[earlier];
      if (tasks[i].runs_alone || other.runs_alone || haveCommon(other.services, needs[i]) ||
          haveCommon(tasks[i].services, needs[earlier]) ||
          haveCommon(tasks[i].touched, other.touched) || haveCommon(tasks[i].claims, other.claims))
        tasks[i].follows.push_back(earlier);
    }
}

void addCautiousConflicts(const Inventory& inventory, const ServiceMap& deployed,
                          std::vector<Task>& tasks) {
  ServiceEdges linked;
  for (const ServiceMap* services : {&inventory.services, &deployed})
    for (const auto& [service, manifest] : *services)
      for (const ServiceLink& link : manifest.links) {
        linked[service].insert(link.target);
        linked[link.target].insert(service);
      }
  for (size_t i = 0; i < tasks.size(); ++i) {
    Task& task = tasks[i];
    const auto neighbors = withNeighbors(linked, {task.services.begin(), task.services.end()});
    for (size_t earlier = 0; earlier < i; ++earlier)
      if (!std::ranges::contains(task.follows, earlier) &&
          haveCommon(tasks[earlier].services, neighbors))
        task.follows.push_back(earlier);
  }
}

bool mayOverlap(const std::vector<Task>& tasks) {
  for (size_t i = 1; i < tasks.size(); ++i)
    if (!tasks[i].is_delicate && !tasks[i - 1].is_delicate &&
        !std::ranges::contains(tasks[i].follows, i - 1))
      return true;
  return false;
}

NextTask decideNextTask(const std::vector<Task>& tasks, const std::vector<TaskState>& states,
                        const StartBounds& bounds, const FreeMemory* free) {
  if (std::ranges::count(states, TaskState::kWaiting) == 0) return {};
  std::map<HostName, size_t> starting;
  FreeMemory used;
  for (size_t i = 0; i < tasks.size(); ++i) {
    if (states[i] == TaskState::kUnsynced && tasks[i].changes_routes)
      return {NextTask::Kind::kSync};
    if (states[i] != TaskState::kRunning) continue;
    for (const auto& [host, count] : tasks[i].starts) starting[host] += count;
    for (const auto& [host, bytes] : tasks[i].memory) used[host] += bytes;
  }
  for (size_t i = 0; i < tasks.size(); ++i) {
    const auto follows_any = [&](TaskState state) {
      return std::ranges::any_of(tasks[i].follows,
                                 [&](size_t earlier) { return states[earlier] == state; });
    };
    if (states[i] != TaskState::kWaiting || follows_any(TaskState::kWaiting) ||
        follows_any(TaskState::kRunning) ||
        !(free != nullptr ? fitsMemory(tasks[i], used, *free) && !awaitsDelicate(tasks, states, i)
                          : fitsBounds(tasks[i], starting, bounds)))
      continue;
    return {follows_any(TaskState::kUnsynced) ? NextTask::Kind::kSync : NextTask::Kind::kBegin, i};
  }
  return {NextTask::Kind::kWait};
}

}  // namespace cctl::ops
