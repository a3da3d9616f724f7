#include "model/core/habits.h"

#include <algorithm>

#include "base/split.h"

namespace cctl {
namespace {

constexpr char kHttpsProbeHint[] =
    "the shim's probes have no TLS; write like `exec: [curl, -fsSk, --noproxy, \"*\", "
    "\"https://127.0.0.1:{{port.main}}/healthz\"]`";

constexpr Habit kHabits[] = {
    {"clusterctl",
     "ps ls list get services containers pods details info list-units is-active is-failed health",
     "'clusterctl status' lists the instances and their state"},
    {"clusterctl", "describe inspect show alloc",
     "'clusterctl status SERVICE' shows its state, and 'clusterctl render SERVICE' its config"},
    {"clusterctl", "autoscale ps:scale",
     "'clusterctl scale SERVICE 3' changes the number of instances"},
    {"clusterctl", "shell sh bash console attach debug",
     "'clusterctl run --inside --tty SERVICE -- sh' opens a shell in an instance"},
    {"clusterctl", "ssh server", "'clusterctl exec HOST -- COMMAND' runs a command on hosts"},
    {"clusterctl", "restore",
     "'clusterctl data restore SERVICE/0' restores a backup, and 'clusterctl rollback SERVICE' the "
     "previous version"},
    {"clusterctl", "pg_restore pg:restore pg:push pg:backups:restore postgres:import",
     "'clusterctl run --inside --stdin SERVICE -- pg_restore --no-owner --no-acl -d DATABASE' "
     "loads a dump from its input; docs/database.md has all steps"},
    {"clusterctl", "backup snapshot", "'clusterctl data backup SERVICE' takes a backup"},
    {"clusterctl", "backups snapshots volume volumes",
     "'clusterctl data list' shows the data of stateful services"},
    {"clusterctl", "cp copy export",
     "'clusterctl help data' shows how to export and import the data of an instance"},
    {"clusterctl", "remove rm delete destroy uninstall purge",
     "'clusterctl retire SERVICE' removes a service from its hosts"},
    {"clusterctl", "down disable mask pause",
     "'clusterctl stop SERVICE' keeps it stopped, and 'clusterctl retire SERVICE' removes it"},
    {"clusterctl", "enable unmask unpause resume boot",
     "'clusterctl start SERVICE' starts it, also after each reboot"},
    {"clusterctl", "up create daemon-reload",
     "'clusterctl apply' applies the inventory, and 'clusterctl deploy SERVICE VERSION' starts a "
     "new service"},
    {"clusterctl", "update upgrade redeploy rollout promote deployment",
     "use 'clusterctl deploy SERVICE VERSION', 'clusterctl history SERVICE' or 'clusterctl "
     "rollback SERVICE'"},
    {"clusterctl", "undo revert",
     "'clusterctl rollback SERVICE' returns to the last known good version"},
    {"clusterctl", "setup install new launch",
     "'clusterctl init' writes an inventory, and 'clusterctl bootstrap --install-packages' "
     "prepares its hosts"},
    {"clusterctl", "kill",
     "'clusterctl stop SERVICE' stops it, and 'clusterctl signal KILL SERVICE' sends a signal"},
    {"clusterctl", "build", "'clusterctl release build' builds the current commit"},
    {"clusterctl", "push",
     "'clusterctl release push SERVICE VERSION' copies a release to its hosts"},
    {"clusterctl", "pull load tag",
     "'clusterctl release add SERVICE VERSION --image IMAGE' stores an image"},
    {"clusterctl", "images image versions releases",
     "'clusterctl release list' shows the stored versions"},
    {"clusterctl", "prune rmi gc clean cleanup", "'clusterctl release prune' deletes old releases"},
    {"clusterctl", "config cat env printenv config:get",
     "'clusterctl run --inside SERVICE -- env' shows the live variables, and 'clusterctl render "
     "SERVICE' the command, variables and config files of the inventory"},
    {"clusterctl", "edit set patch label annotate config:set config:unset",
     "edit the inventory, and run 'clusterctl apply'"},
    {"clusterctl", "secret secrets var",
     "name each source under `secrets` in the manifest, and run 'clusterctl apply'"},
    {"clusterctl", "diff preview", "'clusterctl plan --diff' shows what would change"},
    {"clusterctl", "check lint",
     "'clusterctl validate' checks the inventory, and 'clusterctl doctor' the hosts"},
    {"clusterctl", "tail journal journalctl",
     "'clusterctl logs SERVICE --follow' shows its output"},
    {"clusterctl", "stats metrics", "'clusterctl top' shows the use of CPU and memory"},
    {"clusterctl", "audit", "'clusterctl history SERVICE' shows who changed what"},
    {"clusterctl", "node nodes servers",
     "'clusterctl hosts' lists the hosts, and 'clusterctl drain HOST' empties one"},
    {"clusterctl", "cordon taint evict",
     "'clusterctl drain HOST' moves its instances away, and keeps new ones off it"},
    {"clusterctl", "uncordon", "'clusterctl undrain HOST' allows instances there again"},
    {"clusterctl", "move mv", "'clusterctl migrate SERVICE/0 --to HOST' moves an instance"},
    {"clusterctl", "port-forward forward",
     "'clusterctl tunnel SERVICE' forwards a local port to it"},
    {"clusterctl", "port ports endpoints",
     "'clusterctl resolve SERVICE' shows its addresses and ports"},
    {"clusterctl", "proxy ingress expose routes domains certs open url",
     "a manifest's `route` publishes a service, and 'clusterctl status' shows the URLs and "
     "certificates"},
    {"clusterctl", "dashboard ui agent", "'clusterctl serve' runs a master with the dashboard"},
    {"clusterctl", "login auth acl",
     "commands use your SSH keys; 'clusterctl token add NAME' creates a token for a master"},
    {"clusterctl", "context use-context namespace",
     "choose a cluster with -i DIR, or with CLUSTERCTL_INVENTORY"},
    {"clusterctl", "compose stack convert", "'clusterctl import' converts a Compose file"},
    {"clusterctl", "app accessory service container job",
     "the verb comes first, as in 'clusterctl logs SERVICE' or 'clusterctl restart SERVICE'"},
    {"clusterctl", "cron jobs list-timers dispatch",
     "a manifest's `schedule` makes a job, and 'clusterctl start SERVICE --now' runs it at once"},
    {"clusterctl", "unlock", "'clusterctl lock break SERVICE' removes its lock"},
    {"clusterctl", "wait", "'clusterctl status --strict' fails unless all instances are ready"},
    {"clusterctl", "list-dependencies", "'clusterctl deps' shows the dependencies"},
    {"clusterctl", "reset-failed try-restart", "'clusterctl restart SERVICE' starts it again"},
    {"release", "ls", "'clusterctl release list' shows the stored versions"},
    {"release", "delete remove",
     "'clusterctl release rm SERVICE VERSION' deletes a stored version"},
    {"token", "create new", "'clusterctl token add NAME' creates a token"},
    {"token", "rm delete remove", "'clusterctl token revoke NAME' ends a token"},
    {"service", "replicas count scale instances deploy",
     "write like `place: {hosts: [host1], per_host: 3}`"},
    {"service", "servers hosts host nodeSelector constraint placement",
     "write like `place: {hosts: [host1]}`"},
    {"service", "command cmd args exec ExecStart", "write like `run: [bin/server, --verbose]`"},
    {"service", "environment Environment", "write like `env: {NAME: value}`"},
    {"service", "env_file envFrom EnvironmentFile",
     "write like `secrets_from: {file: app.env}` and `env: {NAME: \"{{secret.NAME}}\"}`"},
    {"service", "healthcheck health_check readinessProbe livenessProbe",
     "write like `health: {ready: {tcp: http}}`"},
    {"service", "resources memory mem_limit cpu cpus ulimits MemoryMax",
     "write like `limits: {memory: 512M, cpu: 0.5}`"},
    {"service", "domain domains proxy ingress ssl", "write like `route: {host: shop.example.com}`"},
    {"service", "expose containerPort", "write like `ports: {http: auto}`"},
    {"service", "working_dir workingDir WorkingDirectory", "write like `workdir: release`"},
    {"service", "name container_name app job", "write like `service: shop`"},
    {"service", "links networks", "write like `connect: {db: postgres}`"},
    {"service", "requires After Requires", "write like `depends_on: [postgres]`"},
    {"service", "cron periodic OnCalendar", "write like `schedule: \"0 3 * * *\"`"},
    {"service", "strategy update update_config", "write like `upgrade: {batch: 25%}`"},
    {"service", "stop_grace_period stop_signal kill_timeout TimeoutStopSec",
     "write like `stop: {signal: TERM, grace: 30s}`"},
    {"service", "restartPolicy restart_policy", "write like `restart: {policy: always}`"},
    {"service", "builder dockerfile", "write like `build: {dockerfile: Dockerfile}`"},
    {"service", "logging", "write like `logs: {max_size: 16M, keep: 3}`"},
    {"service", "cap_add", "write like `capabilities: [net_bind_service]`"},
    {"service", "initContainers ExecStartPre", "write like `hooks: {pre_start: [bin/prepare]}`"},
    {"service", "ExecStop preStop pre_stop", "write like `hooks: {pre_stop: [bin/hand-over]}`"},
    {"service", "nice Nice CPUAffinity cpuset OOMScoreAdjust oom_score_adj",
     "write like `limits: {nice: 10, cpus: 0-3, oom_score: -500}`"},
    {"service:health.ready", "https", kHttpsProbeHint},
    {"service:health.live", "https", kHttpsProbeHint},
    {"service:place", "replicas instances", "write like `per_host: 3`"},
    {"service:build", "args target secrets",
     "write like `options: [--build-arg=NAME=VALUE, --target=web]`"},
    {"cluster", "servers nodes", "write like `hosts: {web1.example.com: {}}`"},
    {"cluster", "services accessories", "put each service into its own file in services/"},
    {"cluster", "proxy traefik", "write like `ingress: {hosts: all}`"},
};

}  // namespace

std::span<const Habit> allHabits() { return kHabits; }

std::string habitHint(std::string_view place, std::string_view word, std::string otherwise) {
  for (const Habit& habit : kHabits)
    if (habit.place == place && std::ranges::count(splitAt(habit.words, " "), word) > 0)
      return std::string(habit.hint);
  return otherwise;
}

}  // namespace cctl
