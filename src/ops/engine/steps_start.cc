// The steps that start, restart and reload instances.
#include <algorithm>
#include <csignal>

#include "model/render/render.h"
#include "ops/core/observe.h"
#include "ops/data/data_presence.h"
#include "ops/engine/start_turns.h"
#include "ops/engine/steps.h"
#include "ops/engine/steps_early_publish.h"
#include "ops/ingress/trial_visits.h"
#include "ops/placement/host_sizes.h"
#include "ops/ports/port_watch.h"
#include "ops/ports/reachability.h"
#include "ops/rendering/container_assets.h"
#include "ops/rendering/container_network.h"
#include "ops/rendering/render_context.h"
#include "ops/rendering/renderings.h"
#include "ops/runs/job_runs.h"
#include "ops/serving/serving.h"
#include "ops/serving_checks/peers.h"
#include "ops/serving_checks/reload_checks.h"
#include "ops/serving_checks/replica_set.h"
#include "ops/state/data_owners.h"
#include "protocol/generation_edits.h"
#include "protocol/rendered_address.h"

namespace cctl::ops {
namespace {

constexpr int kPortAttempts = 5;

struct Attempt {
  std::optional<Running> running{};  // also after a failure, so that it can be undone
  std::optional<InstanceFailure> failure{};
  std::vector<std::string> not_limited{};  // limits that its host cannot apply, and why
  bool cut_save = false;                   // see protocol::StopReply
};

template <typename Item, typename Try>
std::vector<Attempt> attemptEach(const Execution& run, const std::vector<Item>& items,
                                 size_t at_once, const Try& attempt) {
  std::vector<Attempt> attempts(items.size());
  run.operation.runtime().forEach(items.size(), at_once,
                                  [&](size_t i) { attempts[i] = attempt(items[i]); });
  return attempts;
}

void addAttempt(const InstanceId& id, Attempt attempt, Results& results) {
  if (attempt.running) results.started[id] = std::move(*attempt.running);
  if (attempt.failure) results.failures.push_back(std::move(*attempt.failure));
}

int reloadSignalOf(const ObservedInstance& one) { return one.difference.isUpdate() ? 0 : SIGHUP; }

Result<protocol::StartReply> startNew(const Execution& run, const Placed& where,
                                      const std::vector<int>& avoid,
                                      const EndpointsByService& endpoints, bool in_handover,
                                      const Progress& progress, Attempt& attempt) {
  CCTL_TRY(const auto allocated, run.effects.allocate(where, run.manifest(), avoid));
  CCTL_TRY(auto spec, renderFor(run, where, allocated.generation, allocated.ports, endpoints));
  CCTL_CHECK(run.effects.prepare(where.host, std::move(spec)));
  attempt.running = {where.host, allocated.generation, run.setting.version,   allocated.ports,
                     0,          allocated.current,    run.manifest().isJob()};
  attempt.running->primary_probe = run.manifest().primary_probe;
  if (run.manifest().isJob() && (in_handover || run.last_job_reports != nullptr))
    return run.effects.startMovedJob(where, allocated.generation,
                                     runsBeforeMove(run, where.instance), in_handover);
  CCTL_TRY(const HostConnection* host, run.operation.fleet.await(where.host));
  PortWatch ports(
      run.operation, run.manifest(),
      readyEndpoint(where, host->published_address, run.setting.version, allocated.ports));
  const Effects::Guard standbys = guardOfStandbys(run, progress);
  const Effects::Guard both = [&] {
    ports.poll();
    return standbys ? standbys() : Result<void>();
  };
  return run.effects.start(where, allocated.generation, run.operation.cancel, in_handover,
                           ports.isPossible() ? both : standbys);
}

// Another process may take a port between its allocation and the start.
Attempt startOnFreePorts(const Execution& run, const Placed& where,
                         const EndpointsByService& endpoints, bool in_handover,
                         const Progress& progress) {
  const auto is_fixed = [&](const std::string& name) {
    const Port* port = run.manifest().findPort(name);
    return port != nullptr && port->fixed;
  };
  Attempt attempt;
  std::vector<int> avoid;
  auto reply = startNew(run, where, avoid, endpoints, in_handover, progress, attempt);
  for (int turn = 1;
       turn < kPortAttempts && reply && reply->state != protocol::InstanceState::kReady; ++turn) {
    const std::vector<std::string>& taken = reply->port_taken;
    if (taken.empty() || std::ranges::any_of(taken, is_fixed)) break;
    for (const std::string& name : taken) avoid.push_back(attempt.running->ports[name]);
    run.operation.events.step(where.instance.text(), "port was taken meanwhile, trying another");
    reply = run.effects.stop(where, attempt.running->generation, attempt.running->before)
                .and_then([&](const auto& /*stopped*/) {
                  return startNew(run, where, avoid, endpoints, in_handover, progress, attempt);
                });
  }
  if (reply) attempt.not_limited = reply->not_limited;
  if (reply && !reply->warning.empty())
    run.operation.events.warning(where.instance.text(), reply->warning);
  if (!reply || reply->state != protocol::InstanceState::kReady) {
    attempt.failure =
        reply ? failureOf(where, *reply) : failureOf(where.instance, where.host, reply.error());
    return attempt;
  }
  if (const auto works = checkPastRedirect(run, *attempt.running, reply->health_answer); !works) {
    attempt.failure = failureOf(where.instance, where.host, works.error());
    return attempt;
  }
  std::string text = fmt::format("ready on {} in {}", where.host, humanDuration(reply->took));
  for (const auto& [name, number] : attempt.running->ports)
    text += fmt::format(", {} port {}", name, number);
  run.operation.events.step(where.instance.text(), text);
  return attempt;
}

// The items of one lane start in turn. A repair gives a host twice its usual number of starts at
// once, because the instances have no clients yet. A start that hangs delays only its own lane.
std::vector<std::vector<size_t>> lanesOf(Operation& operation, const StartStep& step) {
  constexpr size_t kFactor = 2;
  std::map<HostName, size_t> starts;
  for (const Placed& one : step.items) ++starts[one.host];
  std::erase_if(starts, [&](const auto& one) { return !step.is_repair || one.second <= kFactor; });
  const StartBounds bounds = starts.empty() ? StartBounds() : findStartBounds(operation, starts, 0);
  std::vector<std::vector<size_t>> lanes;
  std::map<HostName, std::vector<size_t>> lanes_of_host;
  for (size_t i = 0; i < step.items.size(); ++i) {
    const HostName& host = step.items[i].host;
    std::vector<size_t>& own = lanes_of_host[host];
    const size_t most = starts.contains(host) ? kFactor * bounds.of(host) : SIZE_MAX;
    own.push_back(own.size() < most ? lanes.size() : own[own.size() - most]);
    if (own.back() == lanes.size()) lanes.emplace_back();
    lanes[own.back()].push_back(i);
  }
  return lanes;
}

void warnOfLimits(const Execution& run,
                  const std::map<std::string, std::set<HostName>>& hosts_by_limit) {
  for (const auto& [limit, hosts] : hosts_by_limit)
    if (run.operation.reported->isNew(run.service().str() + limit))
      run.operation.events.warning(run.service().str(),
                                   fmt::format("runs on {} without a limit that it asks for: {}; "
                                               "'clusterctl doctor' looks at every host",
                                               fmt::join(hosts, ", "), limit));
}

// Empty for the host's address. The host is asked only if that has changed since the rendering.
std::string boundAddressOf(const Execution& run, const Placed& where,
                           const protocol::GenerationSpec& spec) {
  const auto host = run.operation.fleet.await(where.host);
  if (!host || (*host)->published_address == protocol::renderedAddress(spec)) return "";
  if (const auto report = reportOf(run.operation.fleet, where.host, spec.service, nullptr))
    for (const protocol::InstanceStatus& status : report->instances)
      if (status.index == spec.index && status.generation == spec.generation &&
          !status.bound_address.empty())
        return status.bound_address;
  const auto at = [&](const std::string& address) {
    return std::vector{readyEndpoint(where, address, Version(spec.version), spec.ports)};
  };
  const std::string rendered = protocol::renderedAddress(spec);
  const bool stays =
      !rendered.empty() &&
      !checkNewAddresses(run.operation, at(rendered), at((*host)->published_address)).empty();
  return stays ? rendered : "";
}

// What a start or restart of an existing generation came to.
Attempt attemptFrom(const Execution& run, const Placed& where,
                    const Result<protocol::StartReply>& reply) {
  const auto spec =
      reply.and_then([&](const protocol::StartReply& started) -> Result<protocol::GenerationSpec> {
        if (started.state != protocol::InstanceState::kReady) return protocol::GenerationSpec();
        return generationOn(run.operation, where, started.generation);
      });
  if (!spec) {
    Error error = spec.error();
    if (error.code == Code::kNotFound)
      error.message += fmt::format("; 'clusterctl apply {}' starts it there", run.service());
    return {.failure = failureOf(where.instance, where.host, error)};
  }
  if (reply->state != protocol::InstanceState::kReady) return {.failure = failureOf(where, *reply)};
  run.operation.events.step(where.instance.text(), fmt::format("ready on {} in {}", where.host,
                                                               humanDuration(reply->took)));
  return {Running{where.host, reply->generation, Version(spec->version), spec->ports, 0, 0,
                  spec->schedule.has_value(), boundAddressOf(run, where, *spec),
                  spec->primary_probe}};
}

// A member that was stopped while another moved has the old list of `peers`. Its dependencies'
// endpoints need nothing here, because a stopped instance follows them like a running one.
Result<void> updatePeersOfStopped(const Execution& run, const OldGeneration& old) {
  Operation& operation = run.operation;
  if (run.lease == nullptr || !usesPeers(run.manifest(), run.setting.inventory->templates))
    return {};
  CCTL_TRY(const HostReport report,
           reportOf(operation.fleet, old.host, run.service().str(), operation.cancel));
  const auto* status = findGeneration(report.instances, old.id.index, old.generation);
  if (status == nullptr || status->pid != 0) return {};
  CCTL_TRY(const auto stored, generationOn(operation, old.place(), status->generation));
  CCTL_TRY(const auto endpoints, endpointsFor(operation.registers, run.manifest()));
  CCTL_TRY(const auto peers, placedPeers(operation, run.service()));
  CCTL_TRY(const auto fresh,
           renderAgain(operation, run.manifest(), old.host, stored, endpoints, &peers));
  if (protocol::editBetween(stored, fresh).takes == Takes::kNothing) return {};
  return run.effects.reconfigure(old.place(), fresh, 0);
}

Result<void> startOld(const Execution& run, const OldGeneration& old, const Progress& progress) {
  CCTL_TRY(const auto reply, run.effects.start(old.place(), old.generation, nullptr, false,
                                               guardOfStandbys(run, progress)));
  const bool ready = reply.state == protocol::InstanceState::kReady;
  if (old.ready && !ready)
    return fail(Code::kPartial, "{} on {}: its old process did not become ready again: {}", old.id,
                old.host, reply.problem);
  run.operation.events.step(old.id.text(), fmt::format("old process restarted on {}{}", old.host,
                                                       ready ? "" : "; it is not ready"));
  return {};
}

}  // namespace

Result<protocol::GenerationSpec> renderFor(const Execution& run, const Placed& where,
                                           int generation, const std::map<std::string, int>& ports,
                                           const EndpointsByService& endpoints) {
  CCTL_TRY(const RunSetting setting, withDeployedContext(run.operation, run.setting, {where}));
  CCTL_TRY(const HostConnection* host, run.operation.fleet.await(where.host));
  CCTL_TRY(const MemberLists members,
           membersFor(run.operation, *setting.inventory, run.manifest(), endpoints));
  GenerationRequestInput input = setting.inputFor(where.instance, endpoints, generation, ports);
  input.members = &members;
  CCTL_TRY(auto spec, renderGeneration(*host, input));
  CCTL_CHECK(chooseOutbound(run.operation, *host, run.lease != nullptr, spec));
  if (run.lease != nullptr) CCTL_CHECK(choosePreviousAssets(run.operation, spec));
  CCTL_CHECK(prepareOutbound(run.operation, *host, spec));
  return spec;
}

Result<void> observeBefore(const Execution& run, const Plan& plan, Progress& progress) {
  CCTL_TRY(ServiceEndpoints before, readEndpoints(run.operation.registers, run.service()));
  progress.published = std::move(before.endpoints);
  progress.heeds_lapses = plan.heeds_lapses;
  progress.before = plan.before.value_or(ServiceState());
  std::vector<Endpoint> serving;
  for (const Endpoint& one : progress.published)
    if (plan.before ? progress.before.serving.contains(one.instance)
                    : servingOf(&one, nullptr) != Serving::kOut)
      serving.push_back(one);
  for (const Endpoint& one : serving) progress.before.serving.insert(one.instance);
  // A repair has no previous version to compare with.
  if (!run.policy.is_supervised || renewedBy(plan).empty()) return {};
  progress.answering_ports =
      answeringPorts(run.operation, serving.empty() ? progress.published : serving);
  // Neither has a first deploy, but its routes need their ports.
  if (progress.published.empty()) progress.answering_ports = routedPorts(run.manifest());
  return {};
}

StepResult perform(const Execution& run, const StartStep& step, const Progress& progress) {
  const auto endpoints = endpointsFor(run.operation.registers, run.manifest());
  if (!endpoints) return {.error = endpoints.error()};
  const std::vector<std::vector<size_t>> lanes = lanesOf(run.operation, step);
  std::vector<Attempt> attempts(step.items.size());
  std::optional<EarlyPublisher> publisher;
  if (step.publishes) publisher.emplace(run, progress);
  run.operation.runtime().forEach(lanes.size(), run.operation.fleet.forks(), [&](size_t lane) {
    if (publisher) publisher->beginLane();
    for (const size_t i : lanes[lane]) {
      const StartTurn turn(run.operation, step.items[i]);
      attempts[i] = startOnFreePorts(run, step.items[i], *endpoints, step.in_handover, progress);
      if (publisher && !attempts[i].failure)
        publisher->add(step.items[i].instance, *attempts[i].running);
    }
    if (publisher) publisher->endLane();
  });
  StepResult result;
  std::map<std::string, std::set<HostName>> hosts_by_limit;
  std::map<InstanceId, Running> ready;
  const bool uses_data = run.manifest().stateful && !step.in_handover;
  Placement with_data;
  for (size_t i = 0; i < attempts.size(); ++i) {
    const auto& [id, host] = step.items[i];
    for (const std::string& limit : attempts[i].not_limited) hosts_by_limit[limit].insert(host);
    if (!attempts[i].failure) ready[id] = *attempts[i].running;
    if (!attempts[i].failure && uses_data) with_data.push_back(step.items[i]);
    if (attempts[i].failure && attempts[i].running && attempts[i].running->before == 0 && uses_data)
      warnOfHalfFilledData(run.operation, step.items[i]);
    addAttempt(id, std::move(attempts[i]), result.results);
  }
  warnOfLimits(run, hosts_by_limit);
  if (uses_data) result.error = errorOf(recordDataUse(run.operation.registers, with_data));
  if (publisher)
    publisher->finish(result);
  else if (!result.error && !run.operation.isCancelled())
    result.results.failures.append_range(findUnreachable(run, progress, ready));
  return result;
}

StepResult perform(const Execution& run, const StartExistingStep& step, const Progress& progress) {
  if (run.manifest().isReplicaSet() && progress.results.is_marked)
    if (const auto error = errorOf(publishAhead(run, step.items, progress)))
      return {.error = error};
  std::vector<Attempt> attempts =
      attemptEach(run, step.items, run.operation.fleet.forks(), [&](const OldGeneration& old) {
        if (const Result<void> updated = updatePeersOfStopped(run, old); !updated)
          run.operation.events.warning(
              old.id.text(), "may start with an old list of `peers`: " + updated.error().message);
        Attempt attempt =
            attemptFrom(run, old.place(),
                        run.effects.start(old.place(), old.generation, cancelWithoutLock(run)));
        if (attempt.running)
          attempt.running->restarts.reset();  // it may have run, and restarted, before
        return attempt;
      });
  StepResult result;
  for (size_t i = 0; i < attempts.size(); ++i)
    addAttempt(step.items[i].id, std::move(attempts[i]), result.results);
  return result;
}

StepResult perform(const Execution& run, const RestartStep& step, const Progress& progress) {
  const std::set<InstanceId> busy = awaitJobRuns(run, step.items);
  // If the instances that were to serve meanwhile are lost, these take turns.
  const bool others_serve =
      step.items.size() > 1 &&
      countServing(observeService(run.operation, run.service()).value_or(Snapshot()),
                   instancesOf(step.items), Serving::kLapsed) > 0;
  std::vector<Attempt> attempts = attemptEach(
      run, step.items, others_serve ? run.operation.fleet.forks() : 1,
      [&](const OldGeneration& old) {
        const auto reply = run.effects.restart(old.place(), nullptr, cancelWithoutLock(run));
        Attempt attempt = attemptFrom(run, old.place(), reply);
        attempt.cut_save = reply && reply->cut_save;
        return attempt;
      });
  StepResult result;
  for (size_t i = 0; i < attempts.size(); ++i) {
    const OldGeneration& old = step.items[i];
    if (busy.contains(old.id)) reportEndedRun(run, old.place(), result.results);
    if (attempts[i].cut_save) noteCutSave(run, old.place());
    std::optional<InstanceFailure>& failure = attempts[i].failure;
    if (failure && run.lease != nullptr && !run.manifest().isReplicaSet() &&
        !readyFor(run.operation.fleet, old.place()) &&
        !(failure->unreachable && mayStillServe(run, old.id, progress))) {
      result.results.down.insert(old.id);
      if (failure->unreachable)
        failure->problem +=
            "; it was withdrawn, and 'clusterctl sync' publishes it again once it is ready";
    }
    addAttempt(old.id, std::move(attempts[i]), result.results);
  }
  return result;
}

StepResult perform(const Execution& run, const ReloadStep& step, const Progress& /*progress*/) {
  const auto endpoints = endpointsFor(run.operation.registers, run.manifest());
  if (!endpoints) return {.error = endpoints.error()};
  const auto before = forEachOf<Running>(run.operation.fleet, step.items, [&](const auto& one) {
    Running running{one.host, one.generation, one.version, one.ports, one.restarts};
    running.is_reloaded = true;
    running.was_impaired =
        one.is_impaired || (!one.difference.isUpdate() && failedRecheck(run, one.id, running));
    return running;
  });
  const auto previous = forEachOf<protocol::GenerationSpec>(
      run.operation.fleet, step.items,
      [&](const ObservedInstance& one) -> Result<protocol::GenerationSpec> {
        const Placed where{one.id, one.host};
        CCTL_TRY(auto running, generationOn(run.operation, where, one.generation));
        CCTL_TRY(const auto fresh,
                 renderFor(run, where, one.generation, running.ports, *endpoints));
        CCTL_CHECK(run.effects.reconfigure(where, fresh, reloadSignalOf(one), step.tries_checks));
        run.operation.events.step(
            one.id.text(),
            fmt::format("{} on {}", one.difference.isUpdate() ? "settings updated" : "reloaded",
                        one.host));
        return running;
      });
  StepResult result;
  for (size_t i = 0; i < step.items.size(); ++i) {
    const ObservedInstance& one = step.items[i];
    if (!previous[i]) {
      result.results.failures.push_back(failureOf(one.id, one.host, previous[i].error()));
      continue;
    }
    result.results.previous_configs[one.id] = *previous[i];
    result.results.started[one.id] = *before[i];
  }
  return result;
}

StepResult perform(const Execution& run, const RevertStep& step, const Progress& progress) {
  StepResult result;
  result.error = joinErrors(
      doForEach(run.operation.fleet, step.items, [&](const ObservedInstance& one) -> Result<void> {
        const auto previous = progress.results.previous_configs.find(one.id);
        if (previous == progress.results.previous_configs.end()) return {};
        const Placed where{one.id, one.host};
        if (one.difference.isUpdate() || readyFor(run.operation.fleet, where))
          return run.effects.reconfigure(where, previous->second, reloadSignalOf(one));
        CCTL_TRY(const auto reply, run.effects.restart(where, &previous->second));
        if (reply.state == protocol::InstanceState::kReady) return {};
        return fail(Code::kPartial, "{} on {} is not ready with its previous config: {}", one.id,
                    one.host, reply.problem);
      }));
  for (const ObservedInstance& one : step.items) result.ended.push_back(one.id);
  return result;
}

// If an old generation does not come back, its successor stays in its place. Without one, the
// instance stays withdrawn until its shim has started it.
StepResult perform(const Execution& run, const ResumeStep& step, const Progress& progress) {
  const auto started =
      doForEach(run.operation.fleet, step.items, [&](const OldGeneration& old) -> Result<void> {
        if (step.were_stopped) return startOld(run, old, progress);
        if (progress.results.down.contains(old.id) ||
            readyFor(run.operation.fleet, old.place(), old.generation))
          return {};
        const Result<void> again = startOld(run, old, progress);
        // On a lost host it still runs, as far as anybody knows.
        return !again && again.error().code == Code::kUnreachable ? Result<void>() : again;
      });
  StepResult result{.error = joinErrors(started)};
  for (size_t i = 0; i < started.size() && step.were_stopped; ++i) {
    const OldGeneration& old = step.items[i];
    if (started[i] || readyFor(run.operation.fleet, old.place(), old.generation)) continue;
    if (started[i].error().code == Code::kUnreachable && mayStillServe(run, old.id, progress))
      continue;
    const auto successor = progress.results.started.find(old.id);
    if (successor == progress.results.started.end()) {
      result.results.down.insert(old.id);
      continue;
    }
    result.results.pinned.insert(old.id);
    result.results.undo_errors.push_back(
        {Code::kPartial, fmt::format("{} stays at {}", old.id, successor->second.version)});
    (void)run.effects.stop(old.place(), old.generation);  // or it is an orphan
  }
  return result;
}

}  // namespace cctl::ops
