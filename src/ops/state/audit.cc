#include "ops/state/audit.h"

#include <algorithm>
#include <utility>

namespace cctl::ops {

ServiceName auditName(AuditChain chain) {
  constexpr std::array kNames = {"@access", "@commands", "@refusals"};
  return ServiceName(kNames.at(static_cast<size_t>(chain)));
}

Result<void> appendAudit(registry::Registers& registers, AuditChain chain, ChangeRecord record,
                         ChangeEnd end) {
  const WallTime at = record.began;
  return appendHistory(registers, {0, auditName(chain), std::move(record), at, std::move(end)});
}

// Both commands need `--`, but also accept some of their arguments before it.
std::string withoutTypedArguments(const std::string& command) {
  for (const std::string_view option : {" '--arguments=", " --arguments="})  // of a job's run
    if (const size_t at = command.find(option); at != std::string::npos)
      return command.substr(0, at) + " (arguments hidden)";
  const std::string padded = command + " ";
  const size_t separator = padded.find(" -- ");
  if (separator == std::string::npos) return command;
  size_t end = separator;
  for (const std::string_view verb : {" run ", " exec "})
    if (const size_t at = padded.find(verb); at != std::string::npos)
      end = std::min(end, at + verb.size() - 1);
  return command.substr(0, end) + " (arguments hidden)";
}

}  // namespace cctl::ops
