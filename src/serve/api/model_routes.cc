// The routes that are answered from the master's model, without contacting a host.
#include <algorithm>
#include <nlohmann/json.hpp>
#include <set>

#include "base/version.h"
#include "model/config/dependency_graph.h"
#include "model/config/master_service.h"
#include "model/core/node_set.h"
#include "model/place/placement.h"
#include "ops/placement/scaling.h"
#include "ops/plan/targets.h"
#include "ops/serving/serving.h"
#include "serve/api/handlers.h"
#include "serve/api/metrics.h"
#include "serve/api/timeline.h"
#include "serve/api/token_advice.h"
#include "serve/core/problems.h"

namespace cctl::serve {
namespace {

constexpr size_t kOverviewProblems = 50;
constexpr size_t kOverviewPastProblems = 20;
constexpr int kDefaultCells = 60;
constexpr int kMostCells = 1'000;

std::vector<std::string_view> hostStateNames() {
  std::vector<std::string_view> names;
  for (int state = 0; state <= static_cast<int>(HostState::kDown); ++state)
    names.push_back(hostStateName(static_cast<HostState>(state)));
  return names;
}

// Uses the names as keys, so that the result has a count for each of them.
class Tally {
 public:
  explicit Tally(std::span<const std::string_view> names) : names_(names), counts_(names.size()) {}
  template <typename Enum>
  void add(Enum value) {
    ++counts_.at(static_cast<size_t>(value));
  }
  Json nonZero() const {
    Json json = Json::object();
    for (size_t i = 0; i < counts_.size(); ++i)
      if (counts_[i] > 0) json[std::string(names_[i])] = counts_[i];
    return json;
  }
  Json withTotal() const {
    Json json;
    size_t total = 0;
    for (size_t i = 0; i < counts_.size(); ++i) {
      json[std::string(names_[i])] = counts_[i];
      total += counts_[i];
    }
    json["total"] = total;
    return json;
  }

 private:
  std::span<const std::string_view> names_;
  std::vector<size_t> counts_;
};

Json pastProblemsJson(const std::vector<ClusterEvent>& events,
                      const std::vector<ClusterProblem>& current) {
  std::set<std::tuple<std::string_view, int, std::string_view>> troubled;
  for (const ClusterProblem& problem : current) {
    troubled.emplace(problem.service, problem.index.value_or(-1), problem.host);
    if (!problem.critical) continue;
    // The problem of an instance or a host can stand for the outage of a whole service.
    if (!problem.service.empty()) troubled.emplace(problem.service, -1, "");
    for (const std::string& service : problem.services) troubled.emplace(service, -1, "");
  }
  std::vector<const ClusterEvent*> failures;
  for (const ClusterEvent& event : events)
    if (importanceOf(event) >= Importance::kWarning &&
        !troubled.contains({event.service, event.index, event.host}))
      failures.push_back(&event);
  // A master reads the journals of its hosts one after another, so ids are not in time order.
  std::sort(failures.begin(), failures.end(), [](const ClusterEvent* a, const ClusterEvent* b) {
    return std::tie(a->at, a->id) > std::tie(b->at, b->id);
  });
  failures.resize(std::min(failures.size(), kOverviewPastProblems));
  std::vector<TimelineEntry> entries;
  for (const ClusterEvent* event : failures) {
    TimelineEntry entry = timelineEntryOf(*event);
    dateAtOutage(entry, events);
    entries.push_back(std::move(entry));
  }
  std::ranges::stable_sort(entries, std::greater<>(), &TimelineEntry::at);
  Json past = Json::array();
  for (const TimelineEntry& entry : entries) past.push_back(timelineJson(entry));
  return past;
}

Json masterJson(const MasterView& master) {
  return {{"name", master.name},         {"version", kVersion},
          {"leads", master.leads},       {"leader", master.leader},
          {"term", master.term},         {"loaded", master.loaded},
          {"quorum", master.has_quorum}, {"failover_paused_by", master.failover.paused_by},
          {"brake", master.brake}};
}

Json rowJson(const Call& call, const ClusterSnapshot& snapshot, const ServiceName& name,
             const ServiceSummary& service, const InstanceRow& row) {
  protocol::InstanceStatus unreported;
  unreported.service = name.str();
  unreported.index = row.index;
  const HostName host{std::string(row.host)};
  const auto known = snapshot.hosts.find(host);
  Json json = call.api.runner.instanceJson(
      row.status != nullptr ? *row.status : unreported, host,
      known != snapshot.hosts.end() ? known->second->address : "", service.view);
  json["condition"] = conditionName(row.condition);
  json["serving"] = service.is_job ? Json() : Json(row.serves);
  if (const protocol::BackupStatus* backup = service.backupOf(row);
      service.replica_set && backup != nullptr) {
    protocol::InstanceStatus of_replica_set;
    of_replica_set.backup.emplace(*backup).lineage = {};
    json["backup"] = protocol::encode(of_replica_set)["backup"];
  }
  if (row.condition == Condition::kUnknown && json.erase("role") > 0)
    json["note"] = "";  // it may have changed
  return json;
}

Json cellsJson(const ServiceSummary& service, size_t most) {
  const std::vector<InstanceRow>& instances = service.instances;
  const auto is_troubled = [&](const InstanceRow& row) {
    return service.is_job ? row.condition != Condition::kReady : !row.serves;
  };
  const auto troubled = static_cast<size_t>(std::ranges::count_if(instances, is_troubled));
  size_t room_for_ready = most - std::min(most, troubled);
  Json cells = Json::array();
  for (const InstanceRow& row : instances) {
    if (cells.size() == most) break;
    if (!is_troubled(row)) {
      if (room_for_ready == 0) continue;
      --room_for_ready;
    }
    cells.push_back(
        {{"index", row.index},
         {"host", row.host},
         {"condition", conditionName(row.condition)},
         {"serving", service.is_job ? Json() : Json(row.serves)},
         {"drained", service.view != nullptr &&
                         ops::isDrained(service.view->endpoints.endpoints, row.index)}});
  }
  return cells;
}

ClusterProblems problemsFor(const Call& call, const ClusterSummary& summary) {
  ClusterProblems problems = currentProblems(summary);
  fitStepsToToken(call.principal, AdviceReader::kApi, *summary.snapshot->inventory, problems);
  return problems;
}

Json rolloutJson(const ServiceSummary& service, bool is_interrupted) {
  if (service.view == nullptr || !ops::isOpen(service.view->desired)) return nullptr;
  const ops::Desired& desired = service.view->desired;
  std::set<int> done;
  for (const InstanceRow& row : service.rows)
    if (row.condition == Condition::kReady && row.status->version == desired.rolling_to)
      done.insert(row.index);
  return {{"to", desired.rolling_to},
          {"by", desired.rolling_by},
          {"running", !is_interrupted},
          {"done", done.size()},
          {"total", std::max(done.size(), static_cast<size_t>(service.desired))}};
}

Json serviceNamesJson(const std::vector<ServiceName>& names) {
  Json list = Json::array();
  for (const ServiceName& name : names) list.push_back(name.str());
  return list;
}

Json serviceRoutesJson(const ClusterSnapshot& snapshot, const ServiceName& name) {
  Json routes = Json::array();
  for (const ops::RouteStatus& route : snapshot.ingress->routes)
    if (route.service == name.str() || name.str() == kIngressService)
      routes.push_back(ops::routeJson(route));
  return routes;
}

// The instance with the oldest backup stands for the service.
Json serviceBackupJson(const ServiceSummary& service) {
  WallTime oldest = WallTime::max();
  bool failed = false;
  bool empty = false;
  for (const InstanceRow& row : service.instances) {
    if (service.backupOf(row) == nullptr) continue;
    const protocol::BackupStatus& backup = *service.backupOf(row);
    oldest = std::min(oldest, backup.last ? backup.last->at : WallTime::min());
    empty = empty || backup.isLastEmpty();
    failed = failed || !backup.failure.empty();
  }
  if (oldest == WallTime::max()) return nullptr;
  return {{"at", oldest == WallTime::min() ? Json() : Json(formatTime(oldest))},
          {"failed", failed},
          {"empty", empty}};
}

Json serviceJson(const ClusterSnapshot& snapshot, const ServiceName& name,
                 const ServiceSummary& service, int cells) {
  const Inventory& inventory = *snapshot.inventory;
  Tally conditions(kConditionNames);
  std::map<std::string, int> versions;
  std::set<std::string_view> hosts;
  for (const InstanceRow& row : service.instances) {
    conditions.add(row.condition);
    hosts.insert(row.host);
    if (row.status != nullptr) ++versions[row.status->version];
  }
  const ops::Desired undeployed;
  const ops::Desired& desired = service.view != nullptr ? service.view->desired : undeployed;
  const Manifest* manifest = inventory.findService(name);
  return {
      {"service", name.str()},
      {"application",
       inventory.applicationOf(name) == name ? Json() : Json(inventory.applicationOf(name).str())},
      {"health", serviceHealthName(service.health)},
      {"version", desired.version},
      {"last_good", desired.last_good},
      {"rolling_to", desired.rolling_to},
      {"rollout", rolloutJson(service, isInterrupted(snapshot, name))},
      {"scale", ops::scaleJson(desired.scale)},
      {"has_versions", manifest == nullptr || manifest->has_release},
      {"placed", service.instances.size()},
      {"desired", service.desired},
      {"ready", service.ready},
      {"serving", service.is_job ? Json() : Json(service.serving)},
      {"conditions", conditions.nonZero()},
      {"versions", versions},
      {"routes", serviceRoutesJson(snapshot, name)},
      {"backup", serviceBackupJson(service)},
      {"host_count", hosts.size()},
      {"cells", cellsJson(service, static_cast<size_t>(cells))},
      {"depends_on", manifest != nullptr ? serviceNamesJson(manifest->depends_on) : Json::array()},
      {"dependants", serviceNamesJson(directDependants(inventory.services, name))}};
}

// The actions that only some services allow, or only at some times. Their dry runs check the rest.
Json allowedActionsJson(const ClusterSnapshot& snapshot, const ServiceName& name,
                        const ServiceSummary& service) {
  Json allowed = Json::array();
  if (service.view == nullptr || snapshot.inventory->findService(name) == nullptr) return allowed;
  const Manifest& manifest = *snapshot.manifestOf(name);
  const ops::Desired& desired = service.view->desired;
  const int smallest_count = manifest.upgrade.min_serving + 1;
  if (!desired.spec_digest.empty() && ops::areTargetsKnown(desired) &&
      ops::whyNotScalable(*snapshot.inventory, manifest, smallest_count).empty())
    allowed.push_back("scale");
  if (!manifest.isJob() && !manifest.isReplicaSet()) allowed.push_back("drain");
  const ops::OpenChange open = ops::openChangeOf(desired);
  if (open.kind == ops::OpenKind::kDeploy && !desired.good.empty() &&
      !(open.record && open.record->moves_data) && !isInterrupted(snapshot, name))
    allowed.push_back("interrupt");
  return allowed;
}

bool isListed(const Filter& filter, const ServiceName& name, const ServiceSummary& service) {
  const auto anyRow = [&](const auto& matches) {
    return std::any_of(service.rows.begin(), service.rows.end(), matches);
  };
  if (filter.host &&
      !anyRow([&](const InstanceRow& row) { return row.host == filter.host->str(); }))
    return false;
  return filter.searchFinds(
             {name.str(), service.view != nullptr ? service.view->desired.version : ""}) ||
         anyRow([&](const InstanceRow& row) { return filter.searchFinds({row.host}); });
}

struct HostUse {
  int instances = 0;
  int ready = 0;
};

std::map<std::string_view, HostUse> hostLoads(const ClusterSummary& summary) {
  std::map<std::string_view, HostUse> loads;
  for (const auto& [name, service] : summary.services)
    for (const InstanceRow& row : service.instances) {
      HostUse& load = loads[row.host];
      ++load.instances;
      if (row.condition == Condition::kReady) ++load.ready;
    }
  return loads;
}

bool hasInstalledMaster(const ClusterSnapshot& snapshot, const HostName& host) {
  const auto masters = snapshot.services.find(ServiceName(kMasterService));
  return masters != snapshot.services.end() &&
         std::ranges::any_of(masters->second->desired.placement,
                             [&](const auto& placed) { return placed.second == host.str(); });
}

Json hostJson(const ClusterSnapshot& snapshot, const HostView& host, const HostUse& load,
              const Capacity& capacity) {
  const Host& configured = snapshot.inventory->hosts.at(host.name);
  const std::vector<HostName>& members = snapshot.master.registry_members;
  const bool has_master = hasInstalledMaster(snapshot, host.name);
  Json json = {
      {"host", host.name.str()},
      {"state", hostStateName(host.state)},
      {"since", formatTime(host.since)},
      {"detail", host.detail},
      {"drained", host.drained},
      {"address", host.address.empty() ? configured.publishedAddress().value_or("") : host.address},
      {"shim_version", host.shim_version},
      {"registry_member", std::find(members.begin(), members.end(), host.name) != members.end()},
      {"master", has_master},
      {"leader", has_master && snapshot.master.leader == host.name.str()},
      {"labels", configured.labels},
      {"groups", configured.groups},
      {"instances", load.instances},
      {"ready", load.ready},
      {"cpu", host.figures.cpu},
      {"memory_used", host.figures.memory_used},
      {"memory_total", host.figures.memory_total},
      {"disk_used", host.figures.disk_used},
      {"disk_total", host.figures.disk_total},
      {"cpus", host.cpus}};
  json.update(reservedJson(capacity.reserved.at(host.name)));
  return json;
}

// All, or those that the `place` of the parameter allowed_for allows.
Result<std::set<HostName>> allowedHosts(const Call& call, const Inventory& inventory) {
  std::vector<HostName> hosts = inventory.host_order;
  if (call.parameters.has("allowed_for")) {
    const std::string service = call.parameters.text("allowed_for");
    const Manifest* manifest = inventory.findService(ServiceName(service));
    if (manifest == nullptr) return fail(noSuchService(service));
    hosts = eligibleHosts(inventory, *manifest);
  }
  return std::set<HostName>(hosts.begin(), hosts.end());
}

}  // namespace

Answer getOverview(const Call& call) {
  const auto summary = call.api.summaries.current();
  const ClusterSnapshot& snapshot = *summary->snapshot;
  Tally services(kServiceHealthNames);
  Tally instances(kConditionNames);
  for (const auto& [name, service] : summary->services) {
    services.add(service.health);
    for (const InstanceRow& row : service.instances) instances.add(row.condition);
  }
  const std::vector<std::string_view> states = hostStateNames();
  Tally hosts(states);
  int drained = 0;
  for (const auto& [name, host] : snapshot.hosts) {
    hosts.add(host->state);
    if (host->drained) ++drained;
  }
  const std::vector<ClusterProblem> problems = problemsFor(call, *summary);
  Json worst = Json::array();
  for (size_t i = 0; i < std::min(problems.size(), kOverviewProblems); ++i)
    worst.push_back(problemJson(problems[i]));
  Json json = {
      {"format", 1},
      {"cluster", snapshot.inventory->cluster},
      {"now", formatTime(call.api.clock.wall())},
      {"master", masterJson(snapshot.master)},
      {"services", services.withTotal()},
      {"hosts", hosts.withTotal()},
      {"instances", instances.withTotal()},
      {"problems", worst},
      {"problem_count", problems.size()},
      {"sends_alerts", !snapshot.inventory->leader_alerts.empty()},
      {"past_problems", pastProblemsJson(call.api.cluster.model().eventsAfter(0), problems)}};
  json["hosts"]["drained"] = drained;
  for (const auto& [name, team] : snapshot.inventory->teams)
    json["teams"][name] = {{"memory_used", usedMemoryOfTeam(snapshot, team)},
                           {"memory_quota", team.memory}};
  return jsonResponse(json);
}

Answer getProblems(const Call& call) {
  CCTL_CHECK(call.checkFilteredNames());
  Page page(call.filter);
  for (const ClusterProblem& problem : problemsFor(call, *call.api.summaries.current()))
    if ((!call.filter.service || problem.concerns(call.filter.service->str())) &&
        (!call.filter.host || problem.host == call.filter.host->str()) &&
        call.filter.searchFinds({problem.service, problem.host, problem.text}) && page.wantsNext())
      page.add(problemJson(problem));
  return page.response("problems");
}

Answer getInstances(const Call& call) {
  CCTL_CHECK(call.checkFilteredNames());
  CCTL_TRY(const std::string condition, call.parameters.choice("condition", kConditionNames));
  const Filter& filter = call.filter;
  const auto summary = call.api.summaries.current();
  Page page(filter);
  for (const auto& [name, service] : summary->services)
    for (const InstanceRow& row : service.rows) {
      if (!filter.covers(name.str(), row.host) || filter.index.value_or(row.index) != row.index)
        continue;
      if (!condition.empty() && condition != conditionName(row.condition)) continue;
      if (!filter.search.empty() &&
          !filter.searchFinds({InstanceId{name, row.index}.text(), row.host,
                               row.status != nullptr ? row.status->version : ""}))
        continue;
      if (page.wantsNext()) page.add(rowJson(call, *summary->snapshot, name, service, row));
    }
  return page.response("instances");
}

Answer getServices(const Call& call) {
  CCTL_CHECK(call.checkFilteredNames());
  CCTL_TRY(const std::string wanted, call.parameters.choice("health", kServiceHealthNames));
  CCTL_TRY(const int cells, call.parameters.number("cells", kDefaultCells, 0, kMostCells));
  const auto summary = call.api.summaries.current();
  Page page(call.filter);
  for (const std::string_view health : kServiceHealthNames) {
    if (!wanted.empty() && wanted != health) continue;
    for (const auto& [name, service] : summary->services)
      if (serviceHealthName(service.health) == health && isListed(call.filter, name, service) &&
          page.wantsNext())
        page.add(serviceJson(*summary->snapshot, name, service, cells));
  }
  return page.response("services");
}

Answer getService(const Call& call) {
  CCTL_TRY(const int cells, call.parameters.number("cells", kDefaultCells, 0, kMostCells));
  const auto summary = call.api.summaries.current();
  const auto found = summary->services.find(ServiceName(call.captures[0]));
  if (found == summary->services.end()) return fail(noSuchService(call.captures[0]));
  Json json = serviceJson(*summary->snapshot, found->first, found->second, cells);
  json["allows"] = allowedActionsJson(*summary->snapshot, found->first, found->second);
  json["format"] = 1;
  return jsonResponse(json);
}

Answer getHosts(const Call& call) {
  CCTL_TRY(const std::string state, call.parameters.choice("state", hostStateNames()));
  const auto summary = call.api.summaries.current();
  const Inventory& inventory = *summary->snapshot->inventory;
  CCTL_TRY(const std::set<HostName> allowed, allowedHosts(call, inventory));
  const auto is_found = [&](const HostView& host) {
    return call.filter.searchFinds({host.name.str(), host.address}) ||
           std::ranges::any_of(inventory.hosts.at(host.name).groups, [&](const std::string& group) {
             return call.filter.searchFinds({group});
           });
  };
  std::vector<const HostView*> hosts;
  for (const auto& [name, host] : summary->snapshot->hosts)
    if ((state.empty() || state == hostStateName(host->state)) && allowed.contains(name) &&
        is_found(*host))
      hosts.push_back(host.get());
  std::sort(hosts.begin(), hosts.end(), [](const HostView* a, const HostView* b) {
    const bool a_is_up = a->state == HostState::kUp;
    const bool b_is_up = b->state == HostState::kUp;
    return a_is_up != b_is_up ? b_is_up : naturalLess(a->name.str(), b->name.str());
  });
  auto loads = hostLoads(*summary);
  const auto capacity = call.api.capacity.of(*summary->snapshot);
  Page page(call.filter);
  for (const HostView* host : hosts)
    if (page.wantsNext())
      page.add(hostJson(*summary->snapshot, *host, loads[host->name.str()], *capacity));
  const bool is_known = summary->snapshot->master.loaded;
  return page.response("hosts",
                       {{"host_loss", is_known ? hostLossJson(capacity->critical) : Json()},
                        {"zone_loss", is_known ? zoneLossJson(capacity->zones) : Json()}});
}

Answer getHost(const Call& call) {
  const auto summary = call.api.summaries.current();
  const ClusterSnapshot& snapshot = *summary->snapshot;
  const auto found = snapshot.hosts.find(HostName(call.captures[0]));
  if (found == snapshot.hosts.end()) return fail(noSuchHost(call.captures[0]));
  Json json = hostJson(snapshot, *found->second, hostLoads(*summary)[call.captures[0]],
                       *call.api.capacity.of(snapshot));
  json["format"] = 1;
  return jsonResponse(json);
}

Answer getEndpoints(const Call& call) {
  CCTL_CHECK(call.checkFilteredNames());
  const auto snapshot = call.api.cluster.model().snapshot();
  CCTL_CHECK(requireLoaded(*snapshot));
  Page page(call.filter);
  for (const auto& [name, view] : snapshot->services) {
    if (!call.filter.covers(name.str(), "") || !page.wantsNext()) continue;
    Json json = toJson(view->endpoints);
    json["service"] = name.str();
    page.add(json);
  }
  return page.response("services");
}

}  // namespace cctl::serve
