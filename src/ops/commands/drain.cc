// `drain`: closes a host to new instances and moves or stops the ones that it has.
#include <algorithm>

#include "model/config/dependency_graph.h"
#include "model/config/master_service.h"
#include "ops/commands/migrate.h"
#include "ops/engine/effects.h"
#include "ops/engine/sync.h"

namespace cctl::ops {
namespace {

class Drain {
 public:
  Drain(Operation& operation, const DrainRequest& request)
      : operation_(operation), request_(request) {}

  Result<DrainOutcome> run() {
    connectToAll(operation_);
    CCTL_TRY(const auto lease,
             lockHost(operation_, request_.host, "drain", request_.lock_wait, request_.dry_run));
    CCTL_CHECK(mark());
    if (auto arrived = awaitArrivals(); !arrived) return fail(unmarked(arrived.error()));
    if (auto moved = moveAll(); !moved) return fail(unmarked(moved.error()));
    if (request_.on_stuck == OnStuck::kStop && !outcome_.moved.error)
      if (auto stopped = stopStuck(); !stopped) {
        outcome_.moved.error = stopped.error();
        stopped_none_ = true;
      }
    if (wasInVain()) outcome_.moved.error = unmarked(*outcome_.moved.error);
    if (!outcome_.moved.error && !request_.dry_run)
      if (auto noted = noteEnd(); !noted) outcome_.moved.error = noted.error();
    if (!outcome_.moved.error)
      if (auto taken = takeOffStrays(operation_, settings(), request_.host); !taken)
        outcome_.moved.error = taken.error();
    if (request_.dry_run) return std::move(outcome_);
    // Else what was moved or stopped has done so.
    if (outcome_.moved.services.empty() && outcome_.stopped.empty())
      outcome_.moved.propagation = syncAfterChange(operation_);
    return std::move(outcome_);
  }

 private:
  MoveSettings settings() const {
    return {"drain", request_.lock_wait,   request_.skip_unreachable, request_.dry_run, false,
            true,    request_.without_data};
  }

  Result<void> moveAll() {
    CCTL_CHECK(choose());
    if (!outcome_.stuck.empty() && request_.on_stuck == OnStuck::kRefuse) return fail(refusal());
    CCTL_TRY(outcome_.moved, carryOutAll(operation_, settings(), std::move(services_)));
    return {};
  }

  Result<void> choose() {
    CCTL_TRY(std::set<HostName> closed, closedHosts(operation_));
    closed.insert(request_.host);
    CCTL_TRY(const AllDesired all, readAllDesired(operation_.registers));
    const Inventory& inventory = operation_.inventory();
    for (const ServiceName& service : startOrder(inventory.services))
      if (const auto found = all.find(service); found != all.end())
        chooseOf(moveInput(inventory, inventory.services.at(service), all, closed), found->second);
    for (const auto& [service, desired] : all)
      if (inventory.findService(service) == nullptr && !isMasterService(inventory, service))
        chooseGone(service, desired);
    return {};
  }

  void chooseOf(MoveInput input, const Desired& desired) {
    ServiceMoves moves{
        input.manifest->service, Version(desired.version), desired.spec_digest, {}, std::nullopt};
    for (const Placed& placed : placementOf(moves.service, desired)) {
      if (placed.host != request_.host) continue;
      if (desired.version.empty()) {
        outcome_.stuck.push_back(
            {placed.instance,
             fmt::format("{}: the first roll-out of {}, {}, has not come to its end",
                         placed.instance, moves.service, desired.unfinished())});
      } else if (wasToBeStopped(placed.instance)) {
        outcome_.stuck.push_back(
            {placed.instance, fmt::format("{} was to be stopped before", placed.instance)});
      } else if (desired.held.count(placed.instance.index) != 0) {
        outcome_.held.push_back(placed.instance);
      } else if (auto to = findNewHost(input, placed)) {
        moves.moves.push_back({placed.instance, placed.host, *to});
        noteMove(input, moves.moves.back());
      } else {
        outcome_.stuck.push_back({placed.instance, to.error().message});
      }
    }
    if (!moves.moves.empty()) services_.push_back(std::move(moves));
  }

  // A drain that was killed may have noted that it is stopped, and not have stopped it.
  bool wasToBeStopped(const InstanceId& id) const {
    return request_.on_stuck == OnStuck::kStop &&
           std::find(mark_.stopped.begin(), mark_.stopped.end(), id) != mark_.stopped.end();
  }

  // Only what the inventory has can be stopped.
  void chooseGone(const ServiceName& service, const Desired& desired) {
    const std::string why =
        fmt::format("left the inventory; 'clusterctl apply {}' removes it", service);
    for (const Placed& placed : placementOf(service, desired)) {
      if (placed.host != request_.host) continue;
      if (request_.on_stuck == OnStuck::kStop)
        outcome_.failures.push_back({placed.instance, placed.host, why, "", {}, false});
      else
        outcome_.stuck.push_back({placed.instance, fmt::format("{} {}", placed.instance, why)});
    }
  }

  Error refusal() const {
    std::string text =
        fmt::format("nothing was changed: not everything can leave {}:", request_.host);
    for (const Stuck& one : outcome_.stuck) text += "\n  " + one.why;
    text += "\nor use --stop to stop these until undrain, --leave to leave them running";
    return {Code::kRefused, text};
  }

  // Before it is looked what is there: what is placed from now on goes elsewhere.
  Result<void> mark() {
    CCTL_TRY(mark_, readHostMark(operation_.registers, request_.host));
    outcome_.was_drained = mark_.drained;
    if (request_.dry_run) return {};
    operation_.reached("mark host");
    CCTL_CHECK(updateHostMark(operation_.registers, request_.host, [this](HostMark& mark) {
      if (!mark.drained)
        mark = {true, operation_.identity.text(), operation_.runtime().wall(), {}, true};
    }));
    outcome_.marked = true;
    return {};
  }

  Result<void> noteEnd() {
    CCTL_CHECK(updateHostMark(operation_.registers, request_.host,
                              [](HostMark& mark) { mark.draining = false; }));
    return {};
  }

  // One that was killed on the way here may have sent clients here already. Counts although this
  // host is out of reach, unlike for followMoved(): what is here then is to leave all the same.
  Result<void> settleArrivals(const ServiceName& service) {
    CCTL_TRY(const ServiceEndpoints published, readEndpoints(operation_.registers, service));
    HostErrors unreachable;
    std::set<HostName> reachable;
    for (const HostConnection* host :
         connectedOf(operation_.fleet, allHosts(operation_.inventory()), unreachable))
      reachable.insert(host->name);
    CCTL_CHECK(recordEdit(operation_, service, recordArrivals(published.endpoints, reachable)));
    return {};
  }

  // What others are moving here is placed here once they let go of its lock.
  Result<void> awaitArrivals() {
    CCTL_TRY(const AllDesired all, readAllDesired(operation_.registers));
    for (const auto& [service, desired] : all) {
      if (std::none_of(desired.moving.begin(), desired.moving.end(),
                       [this](const auto& one) { return one.second == request_.host.str(); }))
        continue;
      if (request_.dry_run) {
        CCTL_CHECK(checkUnlocked(operation_, {service}, request_.lock_wait));
        continue;
      }
      const ChangeRequest request{"drain", {service}, request_.lock_wait, ""};
      const auto arrived =
          runTransaction(operation_, request, [&, name = service](Change&) -> Result<ChangeEnd> {
            CCTL_CHECK(settleArrivals(name));
            return ChangeEnd();
          });
      if (!arrived) return fail(arrived.error());
    }
    return {};
  }

  // Written down before they are stopped: an undrain starts what a killed drain had stopped.
  Result<void> stopStuck() {
    if (outcome_.stuck.empty()) return {};
    LifecycleRequest request;
    request.action = Action::kStop;
    request.until_undrain = true;
    request.host = request_.host;
    request.lock_wait = request_.lock_wait;
    request.skip_unreachable = request_.skip_unreachable;
    request.dry_run = request_.dry_run;
    for (const Stuck& one : outcome_.stuck)
      request.targets.push_back({one.id.service, one.id.index});
    if (!request_.dry_run) CCTL_CHECK(noteStuck());
    auto stopped = lifecycle(operation_, request);
    // Somebody else moved all of them meanwhile.
    if (!stopped && stopped.error().code == Code::kUsage) return {};
    if (!stopped) return fail(stopped.error());
    outcome_.stopped = request_.dry_run ? instancesOf(stopped->selected) : std::move(stopped->done);
    outcome_.dependants = std::move(stopped->dependants);
    outcome_.moved.propagation.add(stopped->propagation);
    outcome_.failures.insert(outcome_.failures.end(), stopped->failures.begin(),
                             stopped->failures.end());
    if (!stopped->skipped.empty())
      for (const Stuck& one : outcome_.stuck)
        outcome_.failures.push_back(
            {one.id,
             request_.host,
             "not stopped: its host is unreachable; drain it again with --stop when it is back",
             "",
             {},
             true});
    outcome_.moved.error = stopped->error;
    return {};
  }

  Result<void> noteStuck() {
    operation_.reached("note what is stopped");
    CCTL_CHECK(updateHostMark(operation_.registers, request_.host, [&](HostMark& mark) {
      for (const Stuck& one : outcome_.stuck)
        if (std::find(mark.stopped.begin(), mark.stopped.end(), one.id) == mark.stopped.end())
          mark.stopped.push_back(one.id);
    }));
    return {};
  }

  // A drain that moved nothing and put everything back has not happened. An interrupted move is put
  // back as one that failed is.
  bool wasInVain() const {
    const MigrateOutcome& moved = outcome_.moved;
    if (!moved.error) return false;
    if (moved.services.empty()) return stopped_none_;
    const ServiceMoves& first = moved.services.front();
    return !first.outcome ||
           (first.outcome->error && (first.outcome->error->code == Code::kRolledBack ||
                                     first.outcome->error->code == Code::kCancelled));
  }

  // Opens the host again, unless it was drained before; returns why it is not drained.
  Error unmarked(const Error& why) {
    if (!outcome_.marked || outcome_.was_drained) return why;
    operation_.reached("unmark host");
    const auto opened = updateHostMark(operation_.registers, request_.host,
                                       [](HostMark& mark) { mark = HostMark{}; });
    outcome_.marked = !opened;
    if (opened) return why;
    return {Code::kPartial, fmt::format("{}; {} stays closed to new instances: {}", why.message,
                                        request_.host, opened.error().message)};
  }

  Operation& operation_;
  const DrainRequest& request_;
  HostMark mark_;  // as it was before
  bool stopped_none_ = false;
  std::vector<ServiceMoves> services_;
  DrainOutcome outcome_;
};

}  // namespace

Result<DrainOutcome> drain(Operation& operation, const DrainRequest& request) {
  return Drain(operation, request).run();
}

}  // namespace cctl::ops
