#include "shim/platform/config_check.h"

#include "base/file.h"
#include "model/core/host_paths.h"
#include "model/core/tmp_dir_path.h"
#include "protocol/generation_spec.h"
#include "shim/prepare/host_plans.h"
#include "shim/prepare/linked_release.h"
#include "shim/releases/generation_files.h"

namespace cctl::shim {
namespace {

std::string withPathReplaced(std::string text, const std::string& from, const std::string& to) {
  for (size_t at = text.find(from); at != std::string::npos; at = text.find(from, at + to.size()))
    text.replace(at, from.size(), to);
  return text;
}

// The rendering as it would be if its directory `from` were `to`.
protocol::GenerationSpec withDirMoved(protocol::GenerationSpec spec, const std::string& from,
                                      const std::string& to) {
  const auto replace = [&](std::string& text) { text = withPathReplaced(text, from, to); };
  for (std::string& word : spec.check->argv) replace(word);
  for (auto& [name, value] : spec.env) replace(value);
  for (protocol::ConfigFile& file : spec.config) replace(file.content);
  replace(spec.workdir);
  return spec;
}

// Links the release first.
class ConfigCheck final : public Command {
 public:
  ConfigCheck(Host& host, const protocol::GenerationSpec& spec, const std::string& files_dir,
              const Done& done)
      : linker_(host) {
    linker_.begin(spec, {}, [this, &host, spec, files_dir, done](const Result<void>& linked) {
      const auto plan = linked.and_then([&] {
        return planOnHost(
            host, spec,
            {.purpose = Purpose::kCheck, .argv = spec.check->argv, .files_dir = files_dir});
      });
      command_ = startCommand(host.loop, host.launcher(), plan, spec.check->timeout, done);
    });
  }

 private:
  ReleaseLinker linker_;
  std::unique_ptr<Command> command_;
};

}  // namespace

std::unique_ptr<Command> startConfigCheck(Host& host, const protocol::GenerationSpec& spec,
                                          Command::Done done) {
  return std::make_unique<ConfigCheck>(host, spec, "", done);
}

Result<std::unique_ptr<Command>> startStagedCheck(Host& host, const protocol::GenerationSpec& spec,
                                                  Command::Done done) {
  const std::string dir = paths::generationDir(host.root, spec.service, spec.index,
                                               static_cast<uint64_t>(spec.generation));
  const std::string stage = paths::join(dir, "check");
  const std::string conf = paths::join(dir, "conf");
  const std::string staged_conf = paths::join(stage, "conf");
  const protocol::GenerationSpec staged =
      withDirMoved(withDirMoved(spec, conf, staged_conf), paths::join(dir, paths::kTmpDirName),
                   paths::join(stage, paths::kTmpDirName));
  CCTL_CHECK(removeTree(stage));
  CCTL_CHECK(writeGenerationFiles(stage, staged));
  // A container mounts the copy. Any other check uses the generation's linked release.
  return std::make_unique<ConfigCheck>(
      host, staged, spec.container ? stage : "", [=](CommandResult result) {
        std::ignore = removeTree(stage);  // or before the next check
        result.output = withPathReplaced(result.output, staged_conf, conf);
        if (auto& error = result.not_started)
          error->message = withPathReplaced(error->message, staged_conf, conf);
        done(result);
      });
}

}  // namespace cctl::shim
