// Values → text and JSON that several commands share.
#pragma once

#include <string>
#include <vector>

#include "base/json.h"
#include "base/text.h"
#include "cli/context.h"
#include "cli/exit_codes.h"
#include "model/core/names.h"
#include "ops/commands/roll_out.h"
#include "ops/core/operation.h"

namespace cctl::cli {

// Of a word of the command line, where a malformed name is the caller's slip (kUsage) and not the
// inventory's (kBadInput).
template <typename T>
Result<T> asUsage(Result<T> parsed) {
  if (!parsed && parsed.error().code == Code::kBadInput) parsed.error().code = Code::kUsage;
  return parsed;
}

// As the journal has it: "exit status 3", "signal 9 (KILL)", with ", core dumped"; "an exit that
// nobody saw".
std::string exitText(const protocol::ExitReport& exit);

// What is known of a failed instance: problem, health answer, exit, last output lines.
std::string failureText(const ops::InstanceFailure& failure);

// Where it is kept unless somebody says: $XDG_STATE_HOME/clusterctl/evidence; empty without a home.
std::string evidenceDirectory();
// Where it was kept, a line each.
std::string evidenceText(const ops::DeployOutcome& outcome);
Json failureJson(const ops::InstanceFailure& failure);

// What was left out of several services, for failuresExitCode().
struct LeftOut {
  std::vector<ops::InstanceFailure> failures;
  std::vector<HostName> hosts;

  void add(const ops::DeployOutcome& outcome);
  int exitCode() const { return failuresExitCode(failures, hosts); }
};

// ", 2 could not be changed, 1 unreachable on host2; skipped: host3"; empty: none.
std::string leftAloneText(const std::vector<ops::InstanceFailure>& failures,
                          std::vector<HostName> skipped);

// "host[1-3]"
std::string foldHosts(const std::vector<HostName>& hosts);
std::string foldHosts(const ops::HostErrors& errors);

// Hosts that were not told the names, or could not write them into their files: warnings on
// standard error, nothing when all is well.
void warnMissed(Context& context, const ops::HostErrors& missed);

// Puts a failure of `propagation` into the "error" of JSON output, if that is null.
Json withPropagation(const ops::Propagation& propagation, Json json);

Json idsJson(const std::vector<InstanceId>& ids);
std::string portsText(const std::map<std::string, int>& ports);

}  // namespace cctl::cli
