#include "cli/repository/builders.h"

#include <cstdlib>
#include <filesystem>

#include "base/digest.h"
#include "base/subprocess.h"
#include "serve/api/broadcast.h"
#include "transport/guarded_process.h"

namespace cctl::cli {
namespace {

constexpr Millis kBuildPoll{20};
constexpr Millis kBuilderQueryTime{60'000};

bool isInstalledHere(const std::string& program) {
  const auto found = runSubprocess({{"sh", "-c", R"(command -v "$0")", program}, ""},
                                   Deadline::in(kBuilderQueryTime));
  return found && found->exit_status == 0;
}

Result<std::string> findImageBuilder() {
  if (const char* named = std::getenv("CLUSTERCTL_BUILDER"); named != nullptr && *named != 0) {
    if (isInstalledHere(named)) return named;
    return fail(Code::kBadInput, "CLUSTERCTL_BUILDER names {}, which this machine does not have",
                named);
  }
  for (const char* name : {"docker", "podman", "buildah"})
    if (isInstalledHere(name)) return name;
  return fail(Code::kBadInput,
              "this machine cannot build a Dockerfile; install docker, podman or buildah");
}

}  // namespace

Result<void> BuildShell::run(const std::string& what,
                             const std::vector<std::string>& command) const {
  std::vector<std::string> argv{"env"};
  // With the variables of a git hook, a `git` in the build would change the user's repository.
  for (const char* name : {"CLUSTERCTL_TOKEN", "GIT_DIR", "GIT_WORK_TREE", "GIT_INDEX_FILE"})
    argv.insert(argv.end(), {"-u", name});
  argv.append_range(variables);
  argv.insert(argv.end(), {"sh", "-c", R"(cd "$0" && exec "$@" >&2)", directory});
  argv.append_range(command);
  // An interrupted build ends with all of its processes.
  CCTL_TRY(const auto process, ssh::GuardedProcess::start({.argv = argv}));
  while (!process->exitStatus())
    if (!serve::pauseFor(kBuildPoll, cancel)) return fail(Code::kCancelled, "interrupted");
  if (process->exitStatus() == 0) return {};
  return fail(Code::kBadInput, "{} failed with exit status {}; its output is above", what,
              *process->exitStatus());
}

Result<void> buildImage(const BuildShell& shell, const ServiceName& service,
                        const BuildSettings& settings, const std::string& archive) {
  CCTL_TRY(const std::string builder, findImageBuilder());
  if (!isInstalledHere("skopeo"))
    return fail(Code::kBadInput, "this machine has no skopeo: install the package skopeo");
  const std::string kind = std::filesystem::path(builder).filename();
  // The service's tag keeps the layers for the next build. The other is safe from parallel builds.
  const auto tag = [](const std::string& name) { return "localhost/clusterctl-build:" + name; };
  const std::string own = tag(randomHex(8));
  std::vector<std::string> build{builder,
                                 "build",
                                 "--platform=linux/" + settings.arch,
                                 "--file=" + settings.dockerfile,
                                 "--tag=" + tag(service.str()),
                                 "--tag=" + own};
  // Their default format drops HEALTHCHECK.
  if (kind == "podman" || kind == "buildah")
    build.insert(build.end(), {"--format=docker", "--layers"});
  build.append_range(settings.options);
  build.emplace_back(".");
  CCTL_CHECK(shell.run(kind + " build", build));
  Result<void> saved =
      kind == "buildah" ? shell.run("buildah push",
                                    {builder, "push", "--quiet", own, "docker-archive:" + archive})
                        : shell.run(kind + " save", {builder, "save", "--output", archive, own});
  (void)runSubprocess({{builder, "rmi", own}, ""}, Deadline::in(kBuilderQueryTime));
  return saved;
}

}  // namespace cctl::cli
