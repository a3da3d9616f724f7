#include "serve/core/witness_notes.h"

#include <algorithm>

namespace cctl::serve {
namespace {

using WitnessedKind = ops::FailoverObstacle::Kind;

const char* stateOfUnanswered(const ServiceView& service, int index) {
  for (const Endpoint& one : service.endpoints.endpoints)
    if (one.instance.index == index && one.state == EndpointState::kReady) {
      const auto serves = [&](const Endpoint& other) {
        return other.state == EndpointState::kReady && &other != &one;
      };
      if (std::ranges::none_of(service.endpoints.endpoints, serves))
        return "stays published as the last endpoint";
    }
  return "gets no clients";
}

}  // namespace

void addWitnessNotes(const ClusterSummary& summary, const ServiceName& service,
                     bool moves_by_itself, ClusterProblem& problem) {
  const ClusterSnapshot& cluster = *summary.snapshot;
  const Manifest* manifest = cluster.manifestOf(service);
  const bool has_failover = manifest != nullptr && manifest->failover;
  bool needs_operator = false;
  for (const ops::FailoverObstacle& one : *cluster.obstacles) {
    if (!one.isFromWitnesses() || one.service != service.str() || one.host != problem.host)
      continue;
    std::string& note = problem.notes.emplace_back(fmt::format("{}/{}: ", one.service, one.index));
    if (one.kind == WitnessedKind::kAnswering) {
      note += fmt::format("it answers a witness, so it stays ({})", one.why);
      continue;
    }
    if (one.kind == WitnessedKind::kUnverified) {
      note += fmt::format(
          "it stays, because a firewall may block the witnesses, and they reach no replica ({})",
          one.why);
      continue;
    }
    problem.has_unanswered = true;
    note += fmt::format("it answers no witness, and {} ({})",
                        stateOfUnanswered(*cluster.services.at(service), one.index), one.why);
    const ops::FailoverObstacle* failure =
        ops::findFailedFailover(*cluster.obstacles, one.service, one.host, one.index);
    if (!has_failover || !moves_by_itself) {
      needs_operator = true;
    } else if (one.kind == WitnessedKind::kUnansweredBraked) {
      needs_operator = true;
      note += "; it is not replaced, because too many hosts have no heartbeat";
    } else if (failure != nullptr) {
      problem.failover_has_failed = true;
      note += "; failover has failed, and is being retried: " + failure->why;
    } else {
      note += fmt::format("; failover is due {} after the first failure",
                          formatDuration(manifest->failover->after));
    }
  }
  if (needs_operator && manifest != nullptr && manifest->place.count)
    problem.next.append_range(ops::forLostHost(factsOf(summary, service), HostName(problem.host)));
}

}  // namespace cctl::serve
