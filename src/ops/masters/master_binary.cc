#include "ops/masters/master_binary.h"

#include <sstream>

#include "model/config/master_service.h"
#include "model/core/host_paths.h"
#include "ops/masters/master_release.h"
#include "transport/shell_quote.h"

namespace cctl::ops {
namespace {

constexpr Millis kMasterStepTimeout{600'000};

}  // namespace

Result<std::string> runAsShimUser(Operation& operation, HostConnection& host,
                                  std::vector<std::string> argv) {
  const std::string what = ssh::shellJoin(argv);
  if (host.hello.user != host.linkInfo().user)
    argv.insert(argv.begin(), {"sudo", "-n", "-u", host.hello.user});
  ssh::ExecRequest request;
  request.command = ssh::shScript("exec " + ssh::shellJoin(argv));
  CCTL_TRY(ssh::ExecResult result,
           host.exec(request, Deadline::in(kMasterStepTimeout), operation.cancel));
  if (result.exit_status == 0) return std::move(result.out);
  return fail(Code::kFailed, "{}: {} failed with exit status {}: {:.600}", host.name, what,
              result.exit_status, result.err);
}

Result<std::vector<std::string>> askMasterBinary(Operation& operation, HostConnection& host,
                                                 const Version& version,
                                                 const std::string& option) {
  const std::string release = paths::releaseDir(host.root, kMasterService, version.str());
  CCTL_TRY(const std::string out, runAsShimUser(operation, host,
                                                {paths::join(release, kMasterProgram), "serve",
                                                 "--installed", release, option}));
  std::vector<std::string> answers;
  std::istringstream lines(out);
  for (std::string line; std::getline(lines, line);)
    if (line.starts_with(kMasterAnswer)) answers.push_back(line.substr(kMasterAnswer.size()));
  return answers;
}

std::optional<std::string> problemInAnswers(const std::vector<std::string>& answers,
                                            const std::string& subject) {
  const std::string prefix = subject + " ";
  for (const std::string& answer : answers)
    if (answer.starts_with(prefix))
      return answer == prefix + "ok" ? "" : answer.substr(prefix.size());
  return std::nullopt;
}

}  // namespace cctl::ops
