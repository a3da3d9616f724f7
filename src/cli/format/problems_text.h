// The current problems, as `status` and `doctor` find and print them.
#pragma once

#include "cli/context.h"
#include "serve/core/observed_cluster.h"

namespace cctl::cli {

// Empty unless a master leads, because the stored ones are stale then.
std::vector<serve::AlertView> readOpenAlerts(ops::Operation& operation,
                                             const ops::WantedView& wanted);

struct PrintedProblem {
  std::string headline;
  bool is_bad = false;
  ops::Remedies next{};
  std::vector<std::string> notes{};
};
// The one printer of problems and findings.
std::string printedText(const PrintedProblem& problem, const Painter& painter);

std::string problemsText(const serve::ClusterProblems& problems, const Painter& painter);
Json problemListJson(const serve::ClusterProblems& problems);
// Empty unless a master leads.
std::string leaderText(const ops::Supervision& supervision);

}  // namespace cctl::cli
