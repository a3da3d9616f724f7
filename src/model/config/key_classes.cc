#include "model/config/key_classes.h"

#include <algorithm>

namespace cctl {
namespace key_table {

using enum KeyClass;
constexpr bool kForJobs = true;

constexpr KeyRow kRows[] = {
    {"aliases", kFree},
    {"assets", kFree},
    {"backup", kChecked},
    {"backup.check", kFree},
    {"backup.database", kFree},
    {"backup.dump", kFree},
    {"backup.keep", kChecked},
    {"backup.live", kFree},
    {"backup.load", kFree},
    {"backup.max_stop", kFree},
    {"backup.omit", kFree},
    {"backup.schedule", kFree},
    {"backup.schedule.cron", kFree},
    {"backup.schedule.timeout", kFree},
    {"backup.schedule.timezone", kFree},
    {"backup.verify", kFree},
    {"backup.volume", kFree},
    {"boot", kFree},
    {"build", kClient},
    {"build.arch", kClient},
    {"build.bundler_env", kClient},
    {"build.context", kClient},
    {"build.dockerfile", kClient},
    {"build.options", kClient},
    {"build.output", kClient},
    {"build.run", kClient},
    {"capabilities", kDenied},
    {"check", kFree, kForJobs},
    {"check.run", kFree},
    {"check.timeout", kChecked},
    {"config", kFree},
    {"config.file", kFree},
    {"config.mode", kFree},
    {"config.mount", kFree},
    {"config.path", kFree},
    {"config.reload", kFree},
    {"config.template", kFree},
    {"connect", kChecked},
    {"connect.NAME", kChecked},
    {"connect.NAME.aliases", kFree},
    {"connect.NAME.instance", kFree},
    {"connect.NAME.local_port", kChecked},
    {"connect.NAME.ordered", kChecked},
    {"connect.NAME.port", kChecked},
    {"connect.NAME.prefer", kFree},
    {"connect.NAME.service", kChecked},
    {"connect.NAME.wait", kFree},
    {"connect.NAME.wait_if_stopped", kFree},
    {"data_of", kChecked},
    {"depends_on", kChecked},
    {"entrypoint", kFree},
    {"env", kFree, kForJobs},
    {"failover", kFree},
    {"failover.after", kFree},
    {"health", kFree, kForJobs},
    {"health.live", kFree},
    {"health.live.exec", kFree},
    {"health.live.failures", kFree},
    {"health.live.grpc", kFree},
    {"health.live.host", kFree},
    {"health.live.http", kFree},
    {"health.live.interval", kFree},
    {"health.live.notify", kFree},
    {"health.live.status", kFree},
    {"health.live.tcp", kFree},
    {"health.live.timeout", kFree},
    {"health.ready", kFree},
    {"health.ready.exec", kFree},
    {"health.ready.grpc", kFree},
    {"health.ready.host", kFree},
    {"health.ready.http", kFree},
    {"health.ready.interval", kFree},
    {"health.ready.notify", kFree},
    {"health.ready.status", kFree},
    {"health.ready.tcp", kFree},
    {"health.ready.timeout", kFree},
    {"health.start_timeout", kChecked},
    {"hooks", kFree, kForJobs},
    {"hooks.post_deploy", kFree},
    {"hooks.post_deploy.run", kFree},
    {"hooks.post_deploy.timeout", kChecked},
    {"hooks.pre_deploy", kFree},
    {"hooks.pre_deploy.run", kFree},
    {"hooks.pre_deploy.timeout", kChecked},
    {"hooks.pre_start", kFree},
    {"hooks.pre_start.run", kFree},
    {"hooks.pre_start.timeout", kChecked},
    {"hooks.pre_stop", kFree},
    {"hooks.pre_stop.run", kFree},
    {"hooks.pre_stop.timeout", kChecked},
    {"hostname", kFree},
    {"image", kClient},
    {"init", kFree},
    {"limits", kChecked},
    {"limits.core", kFree},
    {"limits.cpu", kFree},
    {"limits.cpus", kDenied},
    {"limits.memlock", kFree},
    {"limits.memory", kChecked},
    {"limits.nice", kChecked},
    {"limits.nofile", kChecked},
    {"limits.nproc", kChecked},
    {"limits.oom_score", kChecked},
    {"limits.reserve", kChecked},
    {"limits.stack", kFree},
    {"logs", kChecked},
    {"logs.keep", kChecked},
    {"logs.max_size", kChecked},
    {"logs.mode", kFree},
    {"mounts", kDenied},
    {"mounts.create", kDenied},
    {"mounts.host", kDenied},
    {"mounts.inside", kDenied},
    {"mounts.read_only", kDenied},
    {"network", kChecked},
    {"on_change", kChecked},
    {"place", kChecked},
    {"place.apart", kChecked},
    {"place.count", kChecked},
    {"place.group", kChecked},
    {"place.hosts", kChecked},
    {"place.per_host", kChecked},
    {"place.spread", kFree},
    {"ports", kChecked},
    {"ports.NAME", kChecked},
    {"ports.NAME.all_addresses", kDenied},
    {"ports.NAME.inside", kFree},
    {"ports.NAME.local", kFree},
    {"ports.NAME.optional", kFree},
    {"ports.NAME.port", kChecked},
    {"ports.NAME.protocol", kFree},
    {"ports.NAME.public", kChecked},
    {"ports.NAME.socket", kFree},
    {"primary", kFree},
    {"primary.http", kFree},
    {"processes", kChecked},
    {"read_only", kFree},
    {"release", kFree},
    {"reload", kFree},
    {"reload.run", kFree},
    {"reload.signal", kFree},
    {"reload.timeout", kChecked},
    {"restart", kFree},
    {"restart.backoff", kFree},
    {"restart.limit", kFree},
    {"restart.memory", kFree},
    {"restart.memory.above", kFree},
    {"restart.memory.for", kFree},
    {"restart.policy", kFree},
    {"route", kChecked},
    {"route.basic_auth", kChecked},
    {"route.host", kChecked},
    {"route.path", kFree},
    {"route.port", kFree},
    {"route.protocol", kFree},
    {"route.redirect_from", kChecked},
    {"route.sticky", kFree},
    {"route.timeout", kFree},
    {"route.tls", kChecked},
    {"route.tls.cert", kChecked},
    {"route.tls.key", kChecked},
    {"route.unavailable_page", kFree},
    {"run", kFree, kForJobs},
    {"sandbox", kChecked},
    {"schedule", kFree},
    {"schedule.cron", kFree},
    {"schedule.retries", kFree},
    {"schedule.timeout", kChecked},
    {"schedule.timezone", kFree},
    {"secrets", kChecked},
    {"secrets.NAME", kChecked},
    {"secrets.NAME.command", kClient},
    {"secrets.NAME.env", kClient},
    {"secrets.NAME.file", kClient},
    {"secrets_from", kClient},
    {"secrets_from.command", kClient},
    {"secrets_from.env", kClient},
    {"secrets_from.file", kClient},
    {"secrets_from.format", kClient},
    {"service", kChecked},
    {"setuid", kDenied},
    {"shared", kFree},
    {"shm_size", kFree},
    {"stateful", kFree},
    {"stop", kFree},
    {"stop.grace", kChecked},
    {"stop.signal", kFree},
    {"stop.target", kFree},
    {"tags", kDenied},
    {"tmpfs", kFree},
    {"tmpfs.inside", kFree},
    {"tmpfs.size", kFree},
    {"umask", kFree},
    {"upgrade", kFree},
    {"upgrade.batch", kFree},
    {"upgrade.canary", kFree},
    {"upgrade.drain", kChecked},
    {"upgrade.errors", kFree},
    {"upgrade.errors.above", kFree},
    {"upgrade.errors.for", kFree},
    {"upgrade.max_failures", kFree},
    {"upgrade.max_unreachable", kFree},
    {"upgrade.min_drain", kChecked},
    {"upgrade.min_serving", kFree},
    {"upgrade.observe", kChecked},
    {"upgrade.order", kFree},
    {"user", kChecked},
    {"vars", kFree},
    {"vars_for", kFree},
    {"vars_for.hosts", kFree},
    {"vars_for.instances", kFree},
    {"vars_for.vars", kFree},
    {"volumes", kChecked},
    {"workdir", kChecked},
};

constexpr std::string_view kReferenceKeys[] = {
#include "model/reference/service_keys.inc"
};

static_assert(std::ranges::is_sorted(kRows, {}, &KeyRow::path), "keep the rows sorted");
static_assert(std::ranges::includes(kRows, kReferenceKeys, {}, &KeyRow::path),
              "a key of model/reference/service.txt has no row");

}  // namespace key_table

namespace {

// The keys of a map without rows, such as `env`, are the user's own names.
bool hasRowsBelow(const std::string& prefix) {
  const auto* next = std::ranges::lower_bound(key_table::kRows, prefix, {}, &KeyRow::path);
  return next != std::end(key_table::kRows) && next->path.starts_with(prefix);
}

// `path` and `name` are empty, or end with a dot.
void addClassifiedKeys(const Node& node, const std::string& path, const std::string& name,
                       std::vector<ClassifiedKey>& keys) {
  if (!hasRowsBelow(path)) return;
  for (const Node& item : node.items()) addClassifiedKeys(item, path, name, keys);
  for (const Node::Member& member : node.members()) {
    const KeyRow* row = findKeyRow(path + "NAME");
    if (row == nullptr && !member.key.contains('.')) row = findKeyRow(path + member.key);
    const KeyRow found = row != nullptr ? *row : KeyRow();
    keys.push_back({name + member.key, found.path, found.for_teams, &member.value});
    if (found.for_teams == KeyClass::kFree || found.for_teams == KeyClass::kChecked)
      addClassifiedKeys(member.value, std::string(found.path) + ".", name + member.key + ".", keys);
  }
}

}  // namespace

std::span<const KeyRow> keyRows() { return key_table::kRows; }

std::span<const std::string_view> referenceKeys() { return key_table::kReferenceKeys; }

const KeyRow* findKeyRow(std::string_view path) {
  const auto* found = std::ranges::lower_bound(key_table::kRows, path, {}, &KeyRow::path);
  return found != std::end(key_table::kRows) && found->path == path ? found : nullptr;
}

std::vector<ClassifiedKey> classifyKeys(const Node& manifest) {
  std::vector<ClassifiedKey> keys;
  addClassifiedKeys(manifest, "", "", keys);
  return keys;
}

}  // namespace cctl
