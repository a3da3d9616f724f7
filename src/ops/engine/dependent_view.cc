#include "ops/engine/dependent_view.h"

#include <algorithm>
#include <nlohmann/json.hpp>

#include "base/digest.h"
#include "ops/artifacts/specs.h"
#include "ops/core/serving.h"

namespace cctl::ops {
namespace {

// Whether there is something that it needs, of which somebody serves, and it knows nobody who does.
bool isLost(const protocol::GenerationSpec& running, const EndpointsByService& endpoints) {
  const std::vector<std::string>& known = running.needs;
  return !known.empty() && std::any_of(endpoints.begin(), endpoints.end(), [&](const auto& one) {
    std::vector<Endpoint> serving = one.second;
    std::erase_if(serving, [](const Endpoint& any) { return any.state != EndpointState::kReady; });
    const std::vector<std::string> names = needsOf({{one.first, serving}});
    return !serving.empty() && std::none_of(names.begin(), names.end(), [&](const auto& name) {
      return std::find(known.begin(), known.end(), name) != known.end();
    });
  });
}

}  // namespace

Result<void> DependentView::checkRenders(const ServiceName& of,
                                         const std::vector<Endpoint>& endpoints) {
  CCTL_TRY(const Placement placement, readPlacement());
  CCTL_TRY(const EndpointsByService now, endpointsFor(operation_.registers, manifest_));
  const auto counts = forEachOf<size_t>(operation_.fleet, placement, [&](const Placed& placed) {
    const auto today = countChanges(placed, of, {now.at(of)}, now);
    return today ? countChanges(placed, of, {endpoints}, now) : Result<size_t>(size_t{0});
  });
  for (const Result<size_t>& count : counts)
    if (!count && count.error().code == Code::kBadInput) return fail(count.error());
  return {};
}

Result<std::vector<DependantChange>> DependentView::foresee(
    const ServiceName& of, const Stages& stages, const std::set<InstanceId>& stopped_before) {
  const auto isDown = [&](const InstanceId& id) {
    return stopped_before.count(id) != 0 || isHeld(id);
  };
  CCTL_TRY(const Placement placement, readPlacement());
  CCTL_CHECK(readServing());
  DependantChange change{manifest_.service, action_, batchSize(), {}};
  DependantChange stopped{manifest_.service, OnChange::kNone, batchSize(), {}};
  CCTL_TRY(const EndpointsByService now, endpointsFor(operation_.registers, manifest_));
  const auto counts = forEachOf<size_t>(operation_.fleet, placement, [&](const Placed& placed) {
    return countChanges(placed, of, stages, now);
  });
  for (size_t i = 0; i < counts.size(); ++i)
    if (!counts[i])
      operation_.events.warning(
          placement[i].instance.text(),
          fmt::format("depends on {}, and what follows for it cannot be seen now: {}", of,
                      counts[i].error().message));
    else if (const InstanceId& id = placement[i].instance; *counts[i] > 0)
      (isDown(id) ? stopped : change).instances[id] = *counts[i];
  std::vector<DependantChange> changes = {std::move(change), std::move(stopped)};
  std::erase_if(changes, [](const DependantChange& one) { return one.instances.empty(); });
  return changes;
}

Result<Placement> DependentView::readPlacement() {
  CCTL_TRY(const Desired desired, readDesired(operation_.registers, manifest_.service));
  Placement placement = placementOf(manifest_.service, desired);
  placement_ = placement;
  is_rolling_ = !desired.rolling_to.empty();
  refused_ = desired.refused_endpoints;
  refused_by_ = desired.refused_by;
  held_.clear();
  for (const Placed& placed : placement)
    if (desired.held.count(placed.instance.index) != 0 && !wasStartedByHand(placed))
      held_.insert(placed.instance.index);
  return placement;
}

Result<void> DependentView::readServing() {
  if (action_ != OnChange::kRestart) return {};
  CCTL_TRY(const ServiceEndpoints published,
           readEndpoints(operation_.registers, manifest_.service));
  serving_ = countServing(operation_.fleet, published.endpoints);
  return {};
}

bool DependentView::wasStartedByHand(const Placed& placed) {
  const auto host = operation_.fleet.await(placed.host);
  if (!host) return false;
  const auto report = probeHostStatus(**host, manifest_.service.str(), cancel_);
  return report && std::any_of(report->instances.begin(), report->instances.end(),
                               [&](const protocol::InstanceStatus& status) {
                                 return status.index == placed.instance.index &&
                                        isStartedByHand(status);
                               });
}

bool DependentView::isHeld(const InstanceId& id) const { return held_.count(id.index) != 0; }

Result<std::vector<Stale>> DependentView::findStale(bool tell) {
  CCTL_TRY(const Placement placement, readPlacement());
  CCTL_TRY(const EndpointsByService endpoints, endpointsFor(operation_.registers, manifest_));
  digest_ = digestOf(endpoints);
  auto looks = forEachOf<std::optional<Stale>>(
      operation_.fleet, placement, [&](const Placed& placed) { return look(placed, endpoints); });
  std::vector<Stale> stale;
  for (size_t i = 0; i < looks.size(); ++i) {
    if (looks[i] && *looks[i]) stale.push_back(std::move(**looks[i]));
    if (!looks[i]) tellBehind(placement[i].instance, looks[i].error(), tell);
  }
  if (is_rolling_ && action_ != OnChange::kRestart)
    for (auto& beside : forEachOf<std::vector<Stale>>(
             operation_.fleet, placement,
             [&](const Placed& placed) { return lookBeside(placed, endpoints); }))
      if (beside)  // those that cannot tell go on as they are
        std::move(beside->begin(), beside->end(), std::back_inserter(stale));
  // What waits since its host started is not started for this.
  for (const Stale& one : stale)
    if (one.waits) held_.insert(one.id.index);
  return stale;
}

void DependentView::tellBehind(const InstanceId& id, const Error& error, bool tell) {
  const bool is_hopeless = error.code == Code::kBadInput;
  is_unrenderable_ |= is_hopeless;
  if (is_hopeless && operation_.reported->isNew("cannot render " + manifest_.service.str()))
    operation_.events.warning(
        id.text(), fmt::format("still has the old endpoints, since its config cannot be made with "
                               "the new ones: {}; fix that, then run 'clusterctl apply {}'",
                               error.message, manifest_.service));
  else if (!is_hopeless && tell)
    operation_.events.warning(
        id.text(),
        "still has the old endpoints, the next command that reaches it brings it up "
        "to date: " +
            error.message);
}

std::string DependentView::digestOf(const EndpointsByService& endpoints) {
  Json json = Json::object();
  for (const auto& [service, list] : endpoints)
    for (const Endpoint& one : list) json[service.str()].push_back(toJson(one));
  return sha256Hex(dumpJson(json));
}

Result<std::optional<protocol::GenerationSpec>> DependentView::currentOf(const Placed& placed,
                                                                         HostConnection& host) {
  auto running = host.shim->call<protocol::GenerationSpec>(
      protocol::GenerationRequest{operation_.ref(placed.instance), 0},
      Deadline::in(kRequestTimeout));
  if (!running && running.error().code == Code::kNotFound) return std::nullopt;
  if (!running) return fail(running.error());
  return std::optional(std::move(*running));
}

bool DependentView::seesTheSame(const protocol::GenerationSpec& a,
                                const protocol::GenerationSpec& b) {
  return a.config == b.config && a.argv == b.argv && a.env == b.env && a.check == b.check &&
         a.reload == b.reload && a.pre_start == b.pre_start;
}

Result<size_t> DependentView::countChanges(const Placed& placed, const ServiceName& of,
                                           const Stages& stages, EndpointsByService endpoints) {
  CCTL_TRY(HostConnection * host, operation_.fleet.await(placed.host));
  CCTL_TRY(auto now, currentOf(placed, *host));
  if (!now) return 0;
  size_t count = 0;
  for (const std::vector<Endpoint>& stage : stages) {
    endpoints[of] = stage;
    CCTL_TRY(protocol::GenerationSpec next, renderAgain(placed.instance, *host, *now, endpoints));
    if (seesTheSame(next, *now)) continue;
    ++count;
    *now = std::move(next);
  }
  return count;
}

Result<std::optional<Stale>> DependentView::look(const Placed& placed,
                                                 const EndpointsByService& endpoints) {
  CCTL_TRY(HostConnection * host, operation_.fleet.await(placed.host));
  CCTL_TRY(const auto running, currentOf(placed, *host));
  if (!running) return std::nullopt;
  return compare(placed.instance, *host, *running, endpoints);
}

Result<std::vector<Stale>> DependentView::lookBeside(const Placed& placed,
                                                     const EndpointsByService& endpoints) {
  CCTL_TRY(HostConnection * host, operation_.fleet.await(placed.host));
  CCTL_TRY(const HostReport report, probeHostStatus(*host, manifest_.service.str(), cancel_));
  std::vector<Stale> stale;
  for (const protocol::InstanceStatus& status : report.instances) {
    if (status.index != placed.instance.index || status.current || status.pid == 0) continue;
    const auto running = host->shim->call<protocol::GenerationSpec>(
        protocol::GenerationRequest{operation_.ref(placed.instance), status.generation},
        Deadline::in(kRequestTimeout));
    if (!running) continue;
    if (auto found = compare(placed.instance, *host, *running, endpoints); found && *found)
      stale.push_back(std::move(**found));
  }
  return stale;
}

Result<std::optional<Stale>> DependentView::compare(const InstanceId& id, HostConnection& host,
                                                    const protocol::GenerationSpec& running,
                                                    const EndpointsByService& endpoints) {
  CCTL_TRY(protocol::GenerationSpec fresh, renderAgain(id, host, running, endpoints));
  if (seesTheSame(fresh, running)) return std::nullopt;
  // An edit of the manifest that waits for its own deploy is no stale endpoint.
  if (why_ == Why::kLookedFor && fresh.spec_digest != running.spec_digest) return std::nullopt;
  const bool is_lost = why_ != Why::kProposed && isLost(running, endpoints);
  Stale found{id, &host, std::move(fresh)};
  found.is_lost = is_lost;
  for (const auto& [service, list] : endpoints)
    if (list.empty() && std::count(running.needs.begin(), running.needs.end(), service.str()) == 0)
      found.emptied.push_back(service);
  const auto status = statusOf(found);
  found.waits = status && *status && (*status)->waits;
  found.ready = status && *status && (*status)->state == protocol::InstanceState::kReady;
  return found;
}

Result<protocol::GenerationSpec> DependentView::renderAgain(const InstanceId& id,
                                                            HostConnection& host,
                                                            const protocol::GenerationSpec& running,
                                                            const EndpointsByService& endpoints) {
  CCTL_TRY(protocol::GenerationSpec fresh, renderAsItWas(id, host, running, endpoints));
  fresh.secrets.insert(fresh.secrets.end(), running.secrets.begin(), running.secrets.end());
  std::sort(fresh.secrets.begin(), fresh.secrets.end());
  fresh.secrets.erase(std::unique(fresh.secrets.begin(), fresh.secrets.end()), fresh.secrets.end());
  return fresh;
}

Result<protocol::GenerationSpec> DependentView::renderAsItWas(
    const InstanceId& id, HostConnection& host, const protocol::GenerationSpec& running,
    const EndpointsByService& endpoints) {
  const Version version(running.version);
  GenerationRequestInput input{
      &operation_.inventory(), &manifest_,    id,        version, running.release_digest,
      running.generation,      running.ports, &endpoints};
  if (running.spec_digest == specDigest(operation_.inventory(), manifest_, version)) {
    input.facts = running.facts;
    return renderGeneration(host, input);
  }
  auto spec = fetchSpec(operation_, id.service, running.spec_digest, {host.name});
  // A generation from before specs were kept on hosts.
  if (!spec) return renderGeneration(host, input);
  input.facts = running.facts;
  const Inventory then = withSpec(operation_.inventory(), std::move(*spec));
  CCTL_TRY(input.manifest, then.service(id.service.str()));
  CCTL_TRY(EndpointsByService its_own, endpointsFor(operation_.registers, *input.manifest));
  for (auto& [service, list] : its_own)
    if (const auto found = endpoints.find(service); found != endpoints.end()) list = found->second;
  input.inventory = &then;
  input.endpoints = &its_own;
  return renderGeneration(host, input);
}

size_t DependentView::batchSize() const {
  const auto wanted = static_cast<size_t>(
      std::max(1, manifest_.upgrade.batch.of(static_cast<int>(placement_.size()))));
  if (action_ == OnChange::kNone) return wanted;
  const size_t all = action_ == OnChange::kRestart ? serving_ : placement_.size();
  return std::min(wanted, std::max(all, size_t{2}) - 1);
}

Result<std::optional<protocol::InstanceStatus>> DependentView::statusOf(const Stale& one) {
  const auto ask = [this](HostConnection& host) {
    return probeHostStatus(host, manifest_.service.str(), cancel_);
  };
  CCTL_TRY(const HostReport report, atHost<HostReport>(operation_.fleet, one.host->name, ask));
  for (const protocol::InstanceStatus& status : report.instances)
    if (status.index == one.id.index && status.generation == one.fresh.generation) return status;
  return std::nullopt;
}

}  // namespace cctl::ops
