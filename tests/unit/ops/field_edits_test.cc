// Sets, edits and removes each field of a generation alone, and compares the effects with a record.
#include <doctest/doctest.h>

#include <algorithm>
#include <array>
#include <nlohmann/json.hpp>

#include "model/core/tmp_dir_path.h"
#include "ops/core/difference.h"
#include "protocol/generation_edits.h"
#include "protocol/generation_spec.h"

namespace cctl::ops {
namespace {

// A place in a generation's JSON, and two values for it. Each text that may be rendered has "@".
struct FieldValues {
  const char* path;
  const char* first;
  const char* second;
};

constexpr auto kFieldValues = std::to_array<FieldValues>({
    {"service", R"("a")", R"("b")"},
    {"index", "1", "2"},
    {"generation", "1", "2"},
    {"version", R"("1")", R"("2")"},
    {"release_digest", R"("a")", R"("b")"},
    {"spec_digest", R"("a")", R"("b")"},
    {"argv", R"(["@"])", R"(["b"])"},
    {"env", R"({"A": "@"})", R"({"A": "b"})"},
    {"user", R"("a")", R"("b")"},
    {"ports", R"({"a": 1})", R"({"a": 2})"},
    {"sockets", R"(["a"])", R"(["b"])"},
    {"config", R"([{"path": "a", "mode": "0640", "content": "@"}])",
     R"([{"path": "a", "mode": "0640", "content": "b"}])"},
    {"ready", R"({"kind": "exec", "argv": ["@"]})", R"({"kind": "tcp", "port": "a"})"},
    {"ready", R"({"kind": "notify"})", R"({"kind": "notify", "timeout": 1})"},
    {"live",
     R"({"probe": {"kind": "exec", "argv": ["@"]}, "interval": 1, "timeout": 1, "failures": 1})",
     R"({"probe": {"kind": "tcp"}, "interval": 1, "timeout": 1, "failures": 1})"},
    {"live", R"({"probe": {"kind": "notify"}, "interval": 2, "timeout": 1, "failures": 1})",
     R"({"probe": {"kind": "notify"}, "interval": 1, "timeout": 1, "failures": 1})"},
    {"start_timeout", "1", "2"},
    {"restart/limit_count", "1", "2"},
    {"stop_signal", "1", "2"},
    {"stop_grace", "1", "2"},
    {"needs", R"(["a"])", R"(["b"])"},
    {"limit_nofile", "1", "2"},
    {"limit_nproc", "1", "2"},
    {"limit_core", "1", "2"},
    {"limit_memlock", "1", "2"},
    {"limit_stack", "1", "2"},
    {"umask", "1", "2"},
    {"boot_waits", "true", "false"},
    {"limit_memory", "1", "2"},
    {"limit_cpu", "1", "2"},
    {"log_max_size", "1", "2"},
    {"log_keep", "1", "2"},
    {"log_mode", "1", "2"},
    {"secrets", R"(["a"])", R"(["b"])"},
    {"facts", R"("{}")", R"("[]")"},
    {"schedule", R"({"cron": "a"})", R"({"cron": "b"})"},
    {"pre_start", R"({"argv": ["@"], "timeout": 1})", R"({"argv": ["b"], "timeout": 1})"},
    {"check", R"({"argv": ["@"], "timeout": 1})", R"({"argv": ["b"], "timeout": 1})"},
    {"reload", R"({"argv": ["@"], "timeout": 1})", R"({"argv": ["b"], "timeout": 1})"},
    {"reload_signal", "1", "2"},
    {"workdir", R"("@")", R"("b")"},
    {"shared", R"(["a"])", R"(["b"])"},
    {"no_release", "true", "false"},
    {"stateful", "true", "false"},
    {"stop_main_only", "true", "false"},
    {"private_files", "true", "false"},
    {"capabilities", R"(["a"])", R"(["b"])"},
    {"udp_ports", R"(["a"])", R"(["b"])"},
    {"links", R"([{"service": "s", "name": "a", "target": "t", "port": "p", "wait": 1}])",
     R"([{"service": "s", "name": "a", "target": "t", "port": "p", "wait": 2}])"},
    {"container", "{}", R"({"init": true})"},
    {"container", "{}", R"({"has_stop_signal": true})"},
    {"container", "{}", R"({"default_start_timeout": true})"},
    {"container", "{}", R"({"prefers_nat": true, "assets_version": "1"})"},
    {"application", R"("a")", R"("b")"},
    {"backup", nullptr, nullptr},
    {"unset", R"(["restart.limit"])", R"(["health.start_timeout"])"},
    {"primary_probe", R"("a")", R"("b")"},
    {"overlaps", "true", "false"},
    {"data_of", R"("a")", R"("b")"},
    {"may_start_late", "true", "false"},
    {"saving_grace", "1", "2"},
    {"links_waiting_once", R"(["a"])", R"(["b"])"},
    {"link_zones", R"({"a": "a"})", R"({"a": "b"})"},
    {"job_retries", "1", "2"},
    {"read_at_start", R"(["a"])", R"(["b"])"},
    {"internal_ports", R"(["a"])", R"(["b"])"},
    {"nice", "1", "2"},
    {"pre_stop", R"({"argv": ["@"], "timeout": 1})", R"({"argv": ["b"], "timeout": 1})"},
    {"needs_at_start", R"(["a"])", R"(["b"])"},
});

// `text` takes the place of "@". A backup has too many required fields to be written as JSON.
protocol::GenerationSpec specWithField(const char* path, const char* value,
                                       const std::string& text) {
  protocol::GenerationSpec spec;
  if (value == nullptr) {
    spec.backup.emplace().dump = {text};
    return spec;
  }
  std::string filled = value;
  if (const size_t at = filled.find('@'); at != std::string::npos) filled.replace(at, 1, text);
  Json json = protocol::encode(spec);
  json[Json::json_pointer(std::string("/") + path)] = Json::parse(filled);
  return protocol::decode<protocol::GenerationSpec>(json).value();
}

std::string effectOfEdit(const protocol::GenerationSpec& from, const protocol::GenerationSpec& to) {
  const Difference found = differenceOf(from, to);
  if (found.empty()) return "nothing";
  const char* takes = found.isUpdate()                ? "update"
                      : found.takes == Takes::kReload ? "reload"
                                                      : "new";
  return fmt::format("{} ({})", takes, fmt::join(found.reasons, ", "));
}

std::string recordOfField(const FieldValues& field) {
  const std::string text = paths::tmpDir("", "", 0, 0);
  const protocol::GenerationSpec none;
  const protocol::GenerationSpec first = specWithField(field.path, field.first, text);
  const protocol::GenerationSpec second = specWithField(field.path, field.second, "b");
  std::vector<std::string> effects{effectOfEdit(none, first), effectOfEdit(first, second),
                                   effectOfEdit(first, none)};
  if (first.unset) effects = {effects[2]};  // no release sets it any more
  if (std::ranges::count(effects, effects[0]) == 3) effects.resize(1);
  protocol::GenerationSpec secret = first;
  secret.secrets = {text};
  CHECK_FALSE(protocol::encodeReply(withoutSecrets(secret)).contains(text));
  return fmt::format("{}: {}{}\n", field.path, fmt::join(effects, "; "),
                     protocol::usesTmpDir(first) ? " [rendered]" : "");
}

// The effects of setting, editing and removing a field, or their one effect if they agree.
constexpr std::string_view kRecordOfEdits = R"(
service: new (settings)
index: new (settings)
generation: nothing
version: new (version  → 1); new (version 1 → 2); new (version 1 → )
release_digest: new (other content under the same version)
spec_digest: nothing
argv: new (arguments) [rendered]
env: new (environment A) [rendered]
user: new (user)
ports: new (port a is new); new (port a 1 → 2); new (port a goes)
sockets: new (passed sockets)
config: reload (config a is new); reload (config a); reload (config a goes) [rendered]
ready: update (health checks) [rendered]
ready: new (health checks); update (health checks); update (health checks)
live: update (health checks) [rendered]
live: new (health checks); new (health checks); update (health checks)
start_timeout: update (health checks)
restart/limit_count: update (restart policy)
stop_signal: update (how it is stopped)
stop_grace: update (how it is stopped)
needs: nothing
limit_nofile: new (limits)
limit_nproc: new (limits)
limit_core: new (limits)
limit_memlock: new (limits)
limit_stack: new (limits)
umask: new (umask)
boot_waits: new (boot)
limit_memory: new (limits)
limit_cpu: new (limits)
log_max_size: update (log limits)
log_keep: update (log limits)
log_mode: update (log mode)
secrets: nothing
facts: nothing
schedule: new (schedule)
pre_start: reload (pre_start hook); reload (pre_start hook); new (pre_start hook) [rendered]
check: reload (check); reload (check); new (check) [rendered]
reload: reload (reload); reload (reload); new (reload) [rendered]
reload_signal: new (reload)
workdir: new (workdir) [rendered]
shared: new (shared paths)
no_release: new (settings)
stateful: new (stateful)
stop_main_only: update (how it is stopped)
private_files: update (settings)
capabilities: new (limits)
udp_ports: new (port protocols)
links: new (links)
container: new (container settings)
container: new (container settings); update (settings); new (container settings)
container: new (container settings); update (settings); new (container settings)
container: new (container settings); nothing; new (container settings)
application: new (settings)
backup: update (backups begin); update (backup settings); update (backups end) [rendered]
unset: update (restart policy)
primary_probe: new (primary)
overlaps: nothing
data_of: new (data_of)
may_start_late: update (health checks)
saving_grace: update (how it is stopped)
links_waiting_once: update (links)
link_zones: update (links)
job_retries: update (retries)
read_at_start: update (on_change)
internal_ports: update (who may connect to its ports)
nice: new (limits)
pre_stop: update (pre_stop hook) [rendered]
needs_at_start: nothing
)";

TEST_CASE("fields: an edit of each field alone has its recorded effect") {
  std::string record = "\n";
  for (const FieldValues& field : kFieldValues) record += recordOfField(field);
  CHECK(record == std::string(kRecordOfEdits));
}

}  // namespace
}  // namespace cctl::ops
