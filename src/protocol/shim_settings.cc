#include "protocol/shim_settings.h"

#include <algorithm>
#include <utility>

namespace cctl::protocol {
namespace {

std::optional<Millis> watchdogOf(const GenerationSpec& spec) {
  if (!spec.live || spec.live->probe.kind != ProbeKind::kNotify) return std::nullopt;
  return spec.live->interval * spec.live->failures;
}

}  // namespace

GenerationSpec withUnsetApplied(GenerationSpec spec) {
  if (!spec.unset) return spec;
  const std::vector<std::string> keys = *std::exchange(spec.unset, std::nullopt);
  const auto omits = [&](const std::string& key) { return std::ranges::count(keys, key) > 0; };
  spec.restart.retries_slowly = omits("restart.limit");
  spec.may_start_late = omits("health.start_timeout");
  if (spec.live && omits("health.live"))
    spec.live = {
        .probe = spec.live->probe, .interval = Millis(5'000), .failures = 6, .is_patient = true};
  for (const Link& link : spec.links)
    if (omits("connect." + link.name + ".wait")) spec.links_waiting_once.push_back(link.name);
  return spec;
}

GenerationSpec withShimSettings(GenerationSpec to, const GenerationSpec& from) {
  const GenerationSpec settings = withUnsetApplied(from);
  to.unset.reset();
  to.ready = settings.ready;
  to.live = settings.live;
  to.may_start_late = settings.may_start_late;
  to.restart = settings.restart;
  to.stop_signal = settings.stop_signal;
  to.stop_grace = settings.stop_grace;
  to.saving_grace = settings.saving_grace;
  to.pre_stop = settings.pre_stop;
  to.stop_main_only = settings.stop_main_only;
  to.log_max_size = settings.log_max_size;
  to.log_keep = settings.log_keep;
  to.log_mode = settings.log_mode;
  to.links_waiting_once = settings.links_waiting_once;
  to.read_at_start = settings.read_at_start;
  to.internal_ports = settings.internal_ports;
  const bool has_container = to.container && settings.container;
  // The host has extended a default start timeout to what the image asks for.
  if (!has_container || !to.container->default_start_timeout ||
      !settings.container->default_start_timeout)
    to.start_timeout = settings.start_timeout;
  if (has_container) {
    to.container->has_stop_signal = settings.container->has_stop_signal;
    to.container->default_start_timeout = settings.container->default_start_timeout;
  }
  return to;
}

GenerationSpec shimSettingsOf(const GenerationSpec& spec) {
  GenerationSpec empty;
  if (spec.container) empty.container.emplace();
  return withShimSettings(std::move(empty), spec);
}

bool checksNeedNewProcess(const GenerationSpec& running, const GenerationSpec& fresh) {
  if (fresh.ready.kind == ProbeKind::kNotify && running.ready.kind != ProbeKind::kNotify)
    return true;
  const std::optional<Millis> before = watchdogOf(running);
  const std::optional<Millis> after = watchdogOf(fresh);
  return after && (!before || *after < *before);
}

}  // namespace cctl::protocol
