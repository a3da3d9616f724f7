// The catalogue of problems: what is wrong now, as opposed to the events that led to it. `status`,
// `doctor`, the API, the metrics and the alerts all read it.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "ops/advice/remedies.h"
#include "serve/core/cluster_summary.h"
#include "serve/core/problem_kind.h"

namespace cctl::serve {

using ops::Aim;
using ops::NextStep;
using ops::Remedy;

struct ClusterProblem {
  ProblemKind kind = ProblemKind::kDifference;
  bool critical = false;
  std::string text;  // what is wrong; it names no command
  std::string host{};
  std::string service{};
  std::optional<int> index{};
  std::optional<WallTime> since{};  // a command cannot know it for every kind
  std::vector<NextStep> next{};     // never empty; the safest comes first
  // The alert that it raises; nullopt: none, or not yet.
  std::optional<LeaderEvent> alert = LeaderEvent::kProblem;
  int count = 0;  // of crashes

  // Only for a host or a member of the registry. A canary also has notes.
  std::vector<std::string> services{};  // that have instances there
  std::vector<std::string> notes{};     // what happens to them, or has to be done
  bool loses_member = false;
  bool takes_service_down = false;  // one that is no job has no other ready instance
  bool failover_has_failed = false;
  bool has_unanswered = false;  // an instance there answers no witness
  // The two parts of the text of a host: "is down", and why. Empty if a shim's error is the text.
  std::string host_state{};
  std::string host_cause{};

  std::string event{};  // of the kind kAlert
  std::string item{};   // of the kind kExpiry: what expires
  bool blames_dependency = false;
  std::string caused_by{};           // the ID of the problem that has taken a dependency down
  bool instance_has_failed = false;  // it waits for its next start, or gets none

  std::string kindName() const;
  std::string id() const;  // the same for as long as the problem lasts
  std::string subject() const;
  // Whether it says that a service does not serve well. Such problems often have one cause.
  bool isAboutServing() const;
  bool concerns(std::string_view name) const;  // a service
};
using ClusterProblems = std::vector<ClusterProblem>;

// Critical ones first; otherwise the cluster's, then those of hosts, services and instances. One
// cause is one problem: that of a host that is not up covers its instances, and problems with
// `caused_by` follow that one.
ClusterProblems currentProblems(const ClusterSummary& summary);

ops::ServiceFacts factsOf(const ClusterSummary& summary, const ServiceName& name);

// As the API and the commands print it.
Json problemJson(const ClusterProblem& problem);

}  // namespace cctl::serve
