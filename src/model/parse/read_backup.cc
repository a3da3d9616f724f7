#include "model/parse/read_backup.h"

#include <algorithm>
#include "model/config/database_commands.h"
#include "model/core/schedule.h"
#include "model/parse/read_workload.h"
#include "model/parse/reader.h"
#include "model/render/member_uses.h"
#include "model/render/repository.h"
#include "model/render/secret_uses.h"

namespace cctl {
namespace {

Result<int> parseKeptDays(std::string_view text) {
  constexpr std::chrono::days kDay{1};
  if (text == "forever") return 0;
  const Millis time = parseDuration(text).value_or(Millis(0));
  if (time >= 2 * kDay && time <= 3650 * kDay && time % kDay == Millis(0))
    return static_cast<int>(time / kDay);
  return fail(Code::kBadInput, "\"{}\" is neither `forever` nor a number of days from 2d to 3650d",
              printable(text));
}

void readDumpedVolume(const Node* node, const Location& where, Manifest& manifest,
                      Problems& problems) {
  BackupSettings& backup = *manifest.backup;
  std::vector<std::string> volumes;
  if (manifest.container)
    for (const auto& [name, inside] : manifest.container->volumes) volumes.push_back(name);
  if (manifest.container && volumes.empty())
    return problems.add(where,
                        "backup: this image has no `volumes`, and `mounts` are not backed up",
                        "keep its data in a volume, which other services can use with `data_of`");
  if (node == nullptr) {
    if (backup.dump.empty() || volumes.empty()) return;
    backup.volume = volumes.front();
    if (volumes.size() > 1)
      problems.add(where, "backup: a restore must know which volume the dump replaces",
                   fmt::format("add `volume` with one of {}", fmt::join(volumes, ", ")));
    return;
  }
  backup.volume = readText(*node, "backup.volume", problems).value_or("");
  if (backup.dump.empty())
    problems.add(node->where(), "backup.volume applies only to a dump",
                 "remove it to save all volumes");
  else if (std::ranges::count(volumes, backup.volume) == 0)
    problems.add(node->where(),
                 fmt::format("backup.volume: there is no volume \"{}\"", printable(backup.volume)),
                 spellingHint(backup.volume, volumes, "name one of `volumes`"));
}

void readDatabaseKind(const Node& node, Manifest& manifest, Problems& problems) {
  BackupSettings& backup = *manifest.backup;
  if (!backup.dump.empty() || !backup.load.empty())
    return problems.add(node.where(), "backup.database takes the place of dump and load",
                        "remove those; it also loads the snapshots of the manual's scripts");
  if (manifest.source.find("primary") != nullptr)
    return problems.add(node.where(), "backup.database does not apply to a service with `primary`",
                        "use dump and load, as in docs/recipes/patroni.md");
  const auto parse = [&](std::string_view name) { return scriptsOfDatabase(name, manifest); };
  const auto scripts = readParsed(node, "backup.database", parse, problems);
  if (!scripts) return;
  const Location& where = node.where();
  backup.database = node.text();
  backup.dump = {{"/bin/sh", where}, {"-ec", where}, {scripts->dump, where}};
  backup.load = {{"/bin/sh", where}, {"-ec", where}, {scripts->load, where}};
}

Result<std::string> parseOmittedPath(std::string_view text) {
  if (text.contains('*'))
    return fail(Code::kBadInput, "\"{}\" is a pattern; name a file or a directory",
                printable(text));
  if (text.ends_with('/')) text.remove_suffix(1);
  const std::string framed = fmt::format("/{}/", text);
  for (const char* part : {"//", "/./", "/../"})
    if (framed.contains(part))
      return fail(Code::kBadInput,
                  "\"{}\" is not a path below the data directory; write it like cache/pages, and "
                  "for an image begin with the volume's name",
                  printable(text));
  return std::string(text);
}

void readBackupMethod(MapReader& map, Manifest& manifest) {
  BackupSettings& backup = *manifest.backup;
  Problems& problems = map.problems();
  const Node* dump = map.find("dump");
  const Node* load = map.find("load");
  if (dump != nullptr)
    backup.dump = readCommand(*dump, "backup.dump", problems, "[pg_dump, -Fc, shop]");
  if (load != nullptr)
    backup.load = readCommand(*load, "backup.load", problems, "[pg_restore, -d, shop]");
  if ((dump == nullptr) != (load == nullptr))
    problems.add(map.where(), "backup needs both dump and load, or neither",
                 "dump writes to its standard output what load reads from its standard input");
  if (const Node* database = map.find("database")) readDatabaseKind(*database, manifest, problems);
  if (const Node* omit = map.find("omit");
      omit != nullptr && readList(*omit, "backup.omit", "[sitemap.xml, thumbnails]", problems))
    for (const Node& item : omit->items())
      if (auto path = readParsed(item, "backup.omit", parseOmittedPath, problems))
        backup.omit.push_back(std::move(*path));
  if (const Node* live = map.find("live")) {
    backup.live = readTruth(*live, "backup.live", problems).value_or(false);
    if (!backup.dump.empty())
      problems.add(live->where(), "backup.live does not apply to a dump", "remove it");
  }
  if (const Node* most = map.find("max_stop")) {
    backup.max_stop = readDuration(*most, "backup.max_stop", std::chrono::seconds(1),
                                   std::chrono::hours(1), problems)
                          .value_or(backup.max_stop);
    if (!backup.stopsInstance())
      problems.add(most->where(), "backup.max_stop: this backup does not stop the instance",
                   "remove it");
  }
}

bool neverComes(const std::string& text) {
  const auto cron = parseCron(text);
  return cron && !nextCronRun(*cron, WallTime(), [](auto) { return std::chrono::seconds(0); });
}

// Empty for `never`.
Result<std::string> parseProofTimes(std::string_view text) {
  if (text == "never") return "";
  if (const auto cron = parseCron(text); !cron)
    return fail(cron.error().context("neither `never` nor a schedule"));
  if (neverComes(std::string(text))) return fail(Code::kBadInput, "that day never comes");
  return std::string(text);
}

}  // namespace

RepositorySettings readRepository(const Node& node, Problems& problems) {
  RepositorySettings settings;
  MapReader map(node, "cluster:backups", problems);
  if (const Node* url = map.require("repository", "`repository: sftp:backup@vault:/srv/restic`"))
    if (const auto text = readText(*url, "backups.repository", problems)) {
      settings.url = {*text, url->where()};
      if (!text->starts_with('/') && !text->starts_with("{{") && !text->contains(':'))
        problems.add(
            url->where(), "backups.repository is neither an absolute path nor a location of restic",
            "write it like s3:https://s3.example.com/bucket or sftp:backup@vault:/srv/restic");
    }
  const Node* env = map.require("env", "`env: {RESTIC_PASSWORD: \"{{secret.restic}}\"}`");
  map.finish();
  if (env == nullptr || !MapReader(*env, "cluster:backups.env", problems).ok()) return settings;
  for (const auto& [name, where, value] : env->members()) {
    if (!isEnvironmentName(name) || name.starts_with("RESTIC_REPOSITORY"))
      problems.add(where, fmt::format("backups.env cannot set \"{}\"", printable(name)),
                   "remove it");
    settings.env[name] = {readText(value, "backups.env." + name, problems).value_or(""),
                          value.where()};
  }
  if (std::ranges::none_of(
          settings.env, [](const auto& one) { return one.first.starts_with("RESTIC_PASSWORD"); }))
    problems.add(env->where(), "backups.env has no password for the repository",
                 "add RESTIC_PASSWORD: \"{{secret.restic}}\"");
  return settings;
}

void readBackup(MapReader& map, Manifest& manifest) {
  const Node* node = map.find("backup");
  Problems& problems = map.problems();
  if (node == nullptr || (!node->isMap() && !readTruth(*node, "backup", problems).value_or(false)))
    return;
  BackupSettings& backup = manifest.backup.emplace();
  if (manifest.isJob())
    problems.add(node->where(), "backup does not apply to a job", "remove it, or remove schedule");
  else if (manifest.isGuest())
    problems.add(node->where(), "backup: a service with `data_of` has no files of its own",
                 fmt::format("move it to {}", manifest.data_of));
  else if (!manifest.stateful)
    problems.add(node->where(), "backup needs a stateful service", "add `stateful: true`");
  if (!node->isMap()) return readDumpedVolume(nullptr, node->where(), manifest, problems);
  MapReader keys(*node, "service:backup", problems);
  if (const Node* schedule = keys.find("schedule"))
    backup.schedule = readSchedule(*schedule, "backup.schedule", problems);
  if (const Node* keep = keys.find("keep"))
    backup.keep_days = readParsed(*keep, "backup.keep", parseKeptDays, problems).value_or(0);
  if (const Node* check = keys.find("check")) {
    backup.check_cron = readParsed(*check, "backup.check", parseProofTimes, problems).value_or("");
    backup.checks = !backup.check_cron.empty();
  }
  if (const Node* verify = keys.find("verify"))
    backup.verify_cron =
        readParsed(*verify, "backup.verify", parseProofTimes, problems).value_or("");
  readBackupMethod(keys, manifest);
  readDumpedVolume(keys.find("volume"), node->where(), manifest, problems);
  keys.finish();
  if (neverComes(backup.schedule.cron))
    problems.add(node->where(), "backup.schedule: that day never comes", "see crontab(5)");
}

void checkBackups(const Inventory& inventory, Problems& problems) {
  for (const auto& [name, manifest] : inventory.services) {
    if (!manifest.backup) continue;
    if (!inventory.backups) {
      problems.add(manifest.source.find("backup")->where(), "backup: there is no repository",
                   "add `backups` to cluster.yaml");
      continue;
    }
    const TemplateContext scope = TemplateValue::Object{
        {"secret", secretScope(placeholderSecrets(definedSecrets(inventory, manifest)))}};
    const std::vector<TemplateText> texts = repositoryTexts(*inventory.backups);
    for (const TemplateText& text : texts) checkTemplate(text.text, text.where, scope, problems);
    for (const std::string& secret : membersNamedIn(texts, "secret"))
      if (manifest.secret_sources.contains(secret))
        problems.add(
            manifest.secret_sources.at(secret).where,
            fmt::format("secrets.{}: `backups` in cluster.yaml uses a secret of this name", secret),
            "define that one in cluster.yaml, and rename this one");
  }
}

}  // namespace cctl
