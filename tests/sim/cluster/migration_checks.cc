#include "sim/cluster/migration_checks.h"

namespace cctl::opsim {

void MigrationChecks::end(const OpenRequest& request, const Outcome& outcome) {
  const CommandLine& line = request.line;
  const bool deploys = line.word(0) == "deploy" && line.word(1) == "db";
  const auto undone = deploys ? std::exchange(undone_runs_, {}) : std::nullopt;
  if (!outcome.done() || request.overlaps || request.is_disturbed || cluster_.registry_was_restored)
    return;
  if (line.word(0) == "restore" && line.word(1) == "db/0") undone_runs_ = runsOf(upgraded_to_);
  if (!deploys || line.word(2) == "1" || line.has("--canary-only")) return;
  if (line.word(2) == upgraded_to_ && undone &&
      std::ranges::includes(*undone, runsOf(upgraded_to_)))
    cluster_.reportOnce("hook",
                        fmt::format("db {} runs on data without its migration", upgraded_to_));
  if (request.desired_before.at("db").version == "1") upgraded_to_ = line.word(2);
}

std::set<std::string> MigrationChecks::runsOf(const std::string& version) const {
  std::set<std::string> ids;
  for (const auto& [name, host] : cluster_.world.hosts)
    for (const auto& [id, of] : host.runs)
      if (of == version) ids.insert(id);
  return ids;
}

}  // namespace cctl::opsim
