// What happens to a running instance if a key of its manifest is edited: one row for each field of
// a generation. generation_edits.h has the functions that are derived from this table.
//
//   kNothing     No instance is touched.
//   kUpdate      The shim stores the value. The process keeps running, and gets no signal.
//   kReload      The process reloads, if the manifest has `reload` and no edited config file has
//                `reload: false`. Otherwise it is replaced.
//   kNewProcess  A rollout replaces the process.
//
// An edit of several fields takes the most that any of them takes. A variable, a secret or a
// template counts as an edit of each text that uses it. A key that no row names is not part of a
// generation, and so takes nothing: `place`, `upgrade`, `route`, `failover`, `limits.reserve`,
// `hooks.pre_deploy`, `hooks.post_deploy`. The exceptions, which depend on values, are below the
// table.
#pragma once

#include <array>

#include "protocol/field_row.h"

namespace cctl::protocol::fields {

using enum Takes;
using enum Content;
using Spec = GenerationSpec;

// Each row has the field, what it takes, its name in a plan, and in a comment the keys that set it.
// A plan lists the names in this order. It shows the values of the fields that have kInDetail.
// clang-format off
inline constexpr std::array kFields{
  row<&Spec::service>           (kNewProcess, kUnnamed),
  row<&Spec::index>             (kNewProcess, kUnnamed),
  row<&Spec::version>           (kNewProcess, kInDetail),                   // version, image
  row<&Spec::release_digest>    (kNewProcess, kInDetail),
  row<&Spec::no_release>        (kNewProcess, kUnnamed),                    // release
  row<&Spec::config>            (kReload,     kInDetail, kRendered),        // config
  row<&Spec::private_files>     (kUpdate,     kUnnamed),                    // the first of `secrets`
  row<&Spec::env>               (kNewProcess, kInDetail, kRendered),        // env
  row<&Spec::ports>             (kNewProcess, kInDetail),                   // ports
  row<&Spec::sockets>           (kNewProcess, "passed sockets"),            // ports.*.socket
  row<&Spec::argv>              (kNewProcess, "arguments", kRendered),      // run
  row<&Spec::user>              (kNewProcess, "user"),                      // user
  row<&Spec::application>       (kNewProcess, kUnnamed),                    // user: auto
  row<&Spec::ready>             (kUpdate,     "health checks", kRendered),  // health.ready
  row<&Spec::live>              (kUpdate,     "health checks", kRendered),  // health.live
  row<&Spec::start_timeout>     (kUpdate,     "health checks"),             // health.start_timeout
  row<&Spec::may_start_late>    (kUpdate,     "health checks"),             // health.start_timeout
  row<&Spec::limit_nofile>      (kNewProcess, "limits"),                    // limits.nofile
  row<&Spec::limit_nproc>       (kNewProcess, "limits"),                    // limits.nproc
  row<&Spec::limit_core>        (kNewProcess, "limits"),                    // limits.core
  row<&Spec::limit_memlock>     (kNewProcess, "limits"),                    // limits.memlock
  row<&Spec::limit_stack>       (kNewProcess, "limits"),                    // limits.stack
  row<&Spec::limit_memory>      (kNewProcess, "limits"),                    // limits.memory
  row<&Spec::limit_cpu>         (kNewProcess, "limits"),                    // limits.cpu
  row<&Spec::scheduling>        (kNewProcess, "limits"),                    // limits.{nice,cpus,oom_score}
  row<&Spec::capabilities>      (kNewProcess, "limits"),                    // capabilities
  row<&Spec::umask>             (kNewProcess, "umask"),                     // umask
  row<&Spec::boot_waits>        (kNewProcess, "boot"),                      // boot
  row<&Spec::restart>           (kUpdate,     "restart policy"),            // restart.*
  row<&Spec::stop_signal>       (kUpdate,     "how it is stopped"),         // stop.signal
  row<&Spec::stop_grace>        (kUpdate,     "how it is stopped"),         // stop.grace
  row<&Spec::saving_grace>      (kUpdate,     "how it is stopped"),         // stop.grace
  row<&Spec::stop_main_only>    (kUpdate,     "how it is stopped"),         // stop.target
  row<&Spec::log_max_size>      (kUpdate,     "log limits"),                // logs.max_size
  row<&Spec::log_keep>          (kUpdate,     "log limits"),                // logs.keep
  row<&Spec::log_mode>          (kUpdate,     "log mode"),                  // logs.mode
  row<&Spec::schedule>          (kNewProcess, "schedule"),                  // schedule
  row<&Spec::job_retries>       (kUpdate,     "retries"),                   // schedule.retries
  row<&Spec::pre_start>         (kReload,     "pre_start hook", kRendered), // hooks.pre_start
  row<&Spec::pre_stop>          (kUpdate,     "pre_stop hook", kRendered),  // hooks.pre_stop
  row<&Spec::check>             (kReload,     "check", kRendered),          // check
  row<&Spec::reload>            (kReload,     "reload", kRendered),         // reload.run
  row<&Spec::reload_signal>     (kNewProcess, "reload"),                    // reload.signal
  row<&Spec::workdir>           (kNewProcess, "workdir", kRendered),        // workdir
  row<&Spec::shared>            (kNewProcess, "shared paths"),              // shared
  row<&Spec::stateful>          (kNewProcess, "stateful"),                  // stateful
  row<&Spec::data_of>           (kNewProcess, "data_of"),                   // data_of
  row<&Spec::primary_probe>     (kNewProcess, "primary"),                   // primary
  row<&Spec::udp_ports>         (kNewProcess, "port protocols"),            // ports.*.protocol
  row<&Spec::links>             (kNewProcess, "links"),                     // connect.*
  row<&Spec::links_waiting_once>(kUpdate,     "links"),                     // a default of connect.*
  row<&Spec::link_zones>        (kUpdate,     "links"),                     // connect.*.prefer
  row<&Spec::read_at_start>     (kUpdate,     "on_change"),                 // a default of on_change
  row<&Spec::internal_ports>    (kUpdate,     "who may connect to its ports"),
  row<&Spec::container>         (kNewProcess, "container settings"),        // volumes, mounts, init, …
  row<&Spec::sandbox>           (kNewProcess, "sandbox"),                   // sandbox
  row<&Spec::openings>          (kNewProcess, "sandbox"),                   // mounts, setuid
  row<&Spec::has_home>          (kNewProcess, "home directory"),            // a default of user: auto
  row<&Spec::confined>          (kNewProcess, "a team's bounds"),           // `teams` in cluster.yaml
  row<&Spec::certificates>      (kUpdate,     kUnnamed),                    // secrets
  row<&Spec::backup>            (kUpdate,     kInDetail, kRendered),        // backup.*
  row<&Spec::overlaps>          (kNothing,    kUnnamed),                    // upgrade.order
  row<&Spec::spec_digest>       (kNothing,    kUnnamed, kSource),
  row<&Spec::facts>             (kNothing,    kUnnamed, kSource),           // vars, secrets
  row<&Spec::secrets>           (kNothing,    kUnnamed, kSource),           // secrets
  row<&Spec::needs>             (kNothing,    kUnnamed, kSource),           // depends_on
  row<&Spec::needs_at_start>    (kNothing,    kUnnamed),
  row<&Spec::generation>        (kNothing,    kUnnamed),
  row<&Spec::unset>             (kNothing,    kUnnamed),
};
// clang-format on
static_assert(hasEachFieldOnce(kFields), "each field of GenerationSpec needs one row");

// A process learns the notify socket and the watchdog's period only from its environment. So a
// first `notify` check, or a shorter watchdog, takes a new process.
inline bool needsNotifySettings(const Spec& running, const Spec& fresh) {
  const auto watchdog = [](const Spec& spec) {
    const bool has_one = spec.live && spec.live->probe.kind == ProbeKind::kNotify;
    return has_one ? spec.live->interval * spec.live->failures : Millis::max();
  };
  return (fresh.ready.kind == ProbeKind::kNotify && running.ready.kind != ProbeKind::kNotify) ||
         watchdog(fresh) < watchdog(running);
}

// Removing `hooks.pre_start`, `check` or `reload.run` takes a new process.
inline bool removesCommand(const Spec& running, const Spec& fresh) {
  return (running.pre_start && !fresh.pre_start) || (running.check && !fresh.check) ||
         (running.reload && !fresh.reload);
}

// Two marks in `container` say whether the manifest overrides the image's stop signal and start
// timeout. Like those keys, they take an update. Returns whether they have changed.
inline bool updateImageOverrides(Spec& running, const Spec& fresh) {
  if (!running.container || !fresh.container) return false;
  const ContainerSettings before = *running.container;
  running.container->has_stop_signal = fresh.container->has_stop_signal;
  running.container->default_start_timeout = fresh.container->default_start_timeout;
  return running.container != before;
}

// What the host or an earlier release has chosen for a container stays, and so takes nothing.
inline void keepHostChoices(const Spec& running, Spec& fresh) {
  if (!running.container || !fresh.container) return;
  // The host has extended a default start timeout to what the image asks for.
  if (fresh.container->default_start_timeout && running.container->default_start_timeout)
    fresh.start_timeout = running.start_timeout;
  fresh.container->prefers_nat = running.container->prefers_nat;
  fresh.container->assets_version = running.container->assets_version;
  fresh.application = running.application;  // generations of 0.4.0 have none
}

// Newer built-in scripts of `backup.database` are no edit, because the shim runs its own.
inline void keepBuiltInScripts(const Spec& running, Spec& fresh) {
  if (!running.backup || !fresh.backup) return;
  if (!running.backup->is_built_in || !fresh.backup->is_built_in) return;
  fresh.backup->dump = running.backup->dump;
  fresh.backup->load = running.backup->load;
}

}  // namespace cctl::protocol::fields
