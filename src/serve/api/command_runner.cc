#include "serve/api/command_runner.h"

#include "transport/shell_quote.h"

namespace cctl::serve {

std::string CommandCall::text() const {
  std::vector<std::string> all = {"clusterctl"};
  // The command of `run` comes last, where ops::withoutTypedArguments() finds it.
  const bool has_command = !words.empty() && words.front() == "run" && !operands.empty();
  const auto command = has_command ? operands.begin() + 1 : operands.end();
  all.append_range(words);
  all.insert(all.end(), operands.begin(), command);
  all.append_range(options);
  if (dry_run) all.emplace_back("--dry-run");
  if (!limit.empty()) all.push_back("--limit=" + limit);
  if (!lock_wait.empty()) all.push_back("--lock-wait=" + lock_wait);
  if (has_command) all.emplace_back("--");
  all.insert(all.end(), command, operands.end());
  return ssh::shellJoin(all);
}

ops::Identity identityOfToken(const std::string& token, const std::string& ci_job) {
  ops::Identity caller = ops::currentIdentity();
  caller.login = "token:" + token;
  caller.ci_job = ci_job;
  return caller;
}

}  // namespace cctl::serve
