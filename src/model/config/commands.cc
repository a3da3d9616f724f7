#include "model/config/commands.h"

namespace cctl {

std::vector<const std::vector<TemplateText>*> commandsOf(const Manifest& manifest,
                                                         DeployHooks deploy_hooks) {
  std::vector<const std::vector<TemplateText>*> commands{&manifest.run};
  const auto addProbe = [&](const Probe& probe) {
    if (const auto* exec = std::get_if<ExecProbe>(&probe)) commands.push_back(&exec->argv);
  };
  const auto addHook = [&](const std::optional<HookCommand>& hook) {
    if (hook) commands.push_back(&hook->run);
  };
  addProbe(manifest.health.ready);
  if (manifest.health.live) addProbe(manifest.health.live->probe);
  if (deploy_hooks == DeployHooks::kInclude) {
    addHook(manifest.hooks.pre_deploy);
    addHook(manifest.hooks.post_deploy);
  }
  addHook(manifest.hooks.pre_start);
  addHook(manifest.hooks.pre_stop);
  addHook(manifest.check);
  if (manifest.reload) addHook(manifest.reload->command);
  if (manifest.backup && !manifest.backup->dump.empty())
    commands.insert(commands.end(), {&manifest.backup->dump, &manifest.backup->load});
  return commands;
}

}  // namespace cctl
