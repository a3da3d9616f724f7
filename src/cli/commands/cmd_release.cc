// release add|list|show, and verify of what is installed and running
#include <CLI/CLI.hpp>
#include <nlohmann/json.hpp>
#include <set>

#include "cli/command.h"
#include "cli/commands/cluster_releases.h"
#include "cli/commands/release_add.h"
#include "cli/commands/release_image.h"
#include "cli/commands/release_staging.h"
#include "cli/environments.h"
#include "cli/exit_codes.h"
#include "cli/format/report.h"
#include "cli/processes.h"
#include "cli/repository/commit_build.h"
#include "model/config/defaults.h"
#include "model/core/private_paths.h"
#include "ops/artifacts/preflight.h"
#include "ops/artifacts/release_source.h"
#include "ops/artifacts/source_commit.h"
#include "ops/commands/prune.h"
#include "ops/queries/inspect.h"
#include "ops/state/history.h"
#include "ops/state/read_sets.h"
#include "ops/state/records.h"
#include "registry/register_snapshot.h"
#include "release/automatic_builds.h"
#include "release/image/provenance.h"
#include "release/needs.h"
#include "release/release_store.h"
#include "transport/fan_out.h"

namespace cctl::cli {
namespace {

struct ReleaseOptions {
  std::string service, version;
  SourceOptions from;
  bool of_cluster = false;
};

Result<release::ReleaseStore> storeOf(Context& context) {
  CCTL_TRY(const Inventory* inventory, context.inventory());
  return release::ReleaseStore(inventory->releases);
}

uint64_t sizeOf(const ReleaseInfo& info) { return release::summarize(info).size; }

Json releaseJson(const ReleaseInfo& info) {
  Json files = Json::array();
  for (const FileEntry& file : info.files)
    files.push_back({{"path", file.path},
                     {"sha256", file.sha256},
                     {"size", file.size},
                     {"mode", fmt::format("{:04o}", file.mode)},
                     {"link", file.link_target}});
  return {{"service", info.service.str()}, {"version", info.version.str()}, {"digest", info.digest},
          {"size", sizeOf(info)},          {"static", info.isStatic()},     {"files", files}};
}

void warnOfTopFolder(Context& context, const Inventory& inventory, release::AddOutcome& added) {
  const ReleaseInfo& info = added.release;
  const Manifest* manifest = inventory.findService(inventory.processesOf(info.service).front());
  if (manifest == nullptr || manifest->container || manifest->run.empty()) return;
  const std::string& program = manifest->run.front().text;
  const std::string advice = ops::adviceOnTopFolder(program, info);
  if (advice.empty() || std::ranges::count(info.files, program, &FileEntry::path) > 0) return;
  context.progress().warning(
      "",
      added.warnings.emplace_back(fmt::format(
          "{0} {1} has no {2}, which `run` names: {3}; first run 'clusterctl release rm {0} {1}'",
          info.service, info.version, program, advice)));
}

Result<int> runAdd(Context& context, const ReleaseOptions& options) {
  CCTL_TRY(const ServiceName service, asUsage(parseServiceName(options.service)));
  CCTL_TRY(const Version version, asUsage(parseVersion(options.version)));
  CCTL_TRY(const release::ReleaseStore store, storeOf(context));
  CCTL_TRY(const Inventory* inventory, context.inventory());
  if (const ServiceName application = inventory->applicationOf(service); application != service)
    return fail(Code::kUsage, "{} is a process of {}; add the release under that name", service,
                application);
  SourceOptions from = options.from;
  if (!from.isGiven()) from.image = imageOfManifest(*inventory, service, version);
  if (!from.isGiven()) return fail(Code::kUsage, "PATH is required, or --image");
  if (!inventory->hasService(service) && !context.lacksInventory())
    context.progress().warning(service.str(), "the inventory has no manifest of this service yet");
  const bool dry_run = context.globals().dry_run;
  CCTL_TRY(release::AddOutcome outcome,
           addRelease(context, store, service, version, from, dry_run));
  warnOfTopFolder(context, *inventory, outcome);
  if (!dry_run) {
    CCTL_CHECK(release::unmarkAutomatic(store, service, version));
    CCTL_CHECK(store.finalize(service, version));
  }
  if (context.json()) {
    Json json = releaseJson(outcome.release);
    json["format"] = 1, json["already"] = outcome.already, json["warnings"] = outcome.warnings;
    context.printJson(json);
    return 0;
  }
  context.print(fmt::format(
      "{} {}: {}, {}, {} ({})\n", service, version, counted(outcome.release.files.size(), "file"),
      humanSize(sizeOf(outcome.release)), outcome.release.digest.substr(0, 16),
      outcome.already ? "the same content was there already"
      : dry_run       ? "would be added"
                      : "added"));
  return 0;
}

Run defineAdd(CLI::App& app) {
  auto options = std::make_shared<ReleaseOptions>();
  app.add_option("SERVICE", options->service)->required();
  app.add_option("VERSION", options->version)->required();
  CLI::Option* const path = app.add_option("PATH", options->from.source);
  app.add_flag("--unpack", options->from.unpack)->needs(path);
  addSourceOptions(app, path, options->from);
  return [options](Context& context) { return runAdd(context, *options); };
}

Result<int> runList(Context& context, const ReleaseOptions& options) {
  CCTL_TRY(const release::ReleaseStore store, storeOf(context));
  std::optional<ServiceName> service;
  if (!options.service.empty()) {
    CCTL_TRY(service, asUsage(parseServiceName(options.service)));
    service = (*context.inventory())->applicationOf(*service);
  }
  if (options.of_cluster) return listClusterReleases(context, service);
  CCTL_TRY(release::StoreListing listing, store.list(service));
  Json list = Json::array();
  Table table({"SERVICE", "VERSION", "FILES", "SIZE", "DIGEST", "COMMIT"});
  for (const release::ReleaseSummary& one : listing.releases) {
    const std::optional<ops::GitCommit> commit =
        ops::readSourceCommit(store, {one.service, one.version, one.digest, {}, {}});
    table.add({one.service.str(), one.version.str(), std::to_string(one.files), humanSize(one.size),
               one.digest.substr(0, 16), commit ? commit->subject : ""});
    if (!context.json()) continue;
    if (const Result<ReleaseInfo> info = store.load(one.service, one.version))
      list.emplace_back(releaseJson(*info))["commit"] = ops::commitJson(commit);
    else
      listing.problems.push_back(info.error());
  }
  for (const Error& problem : listing.problems)
    context.progress().onEvent({ops::OpEventKind::kFailure, "", problem.message, {}});
  if (context.json())
    context.printJson({{"format", 1}, {"releases", list}});
  else if (table.empty())
    context.print(fmt::format(
        "{} holds no release{}; add one with 'clusterctl release add {} VERSION PATH'\n",
        store.directory(), service ? " of " + service->str() : std::string("s"),
        service ? service->str() : "SERVICE"));
  else
    context.print(table.text(context.painter()));
  return listing.problems.empty() ? kExitOk : kExitError;
}

Run defineList(CLI::App& app) {
  auto options = std::make_shared<ReleaseOptions>();
  app.add_option("SERVICE", options->service);
  app.add_flag("--cluster", options->of_cluster);
  return [options](Context& context) { return runList(context, *options); };
}

Result<ReleaseInfo> loadNamed(Context& context, const ReleaseOptions& options) {
  CCTL_TRY(const ServiceName service, asUsage(parseServiceName(options.service)));
  CCTL_TRY(const Version version, asUsage(parseVersion(options.version)));
  return obtainStored(context, service, version);
}

std::string showText(const release::ReleaseStore& store, const ReleaseInfo& info) {
  std::string text = fmt::format("{} {}\n  digest  {}\n  size    {} in {}\n  files   {}\n",
                                 info.service, info.version, info.digest, humanSize(sizeOf(info)),
                                 counted(info.files.size(), "file"),
                                 store.filesDirectory(info.service, info.version));
  if (const auto commit = ops::readSourceCommit(store, info))
    text += fmt::format("  commit  {}\n", commit->text());
  if (const auto image = release::readProvenance(store, info))
    text += fmt::format("  image   {} ({})\n",
                        image->name == "-" ? "the standard input" : image->name, image->digest);
  if (const auto needs = release::releaseNeeds(info)) {
    text += fmt::format("  needs   {}", needs->machine.empty() ? "any machine" : needs->machine);
    if (!needs->glibc.empty()) text += fmt::format(", glibc {} or newer", needs->glibc);
    for (const std::string& library : needs->libraries) text += ", " + library;
    text += info.isStatic() ? ", static\n" : "\n";
  }
  if (!info.private_paths.empty())
    text += fmt::format("  private {}\n", describePrivatePaths(info.private_paths));
  const auto mode_of = [&](const FileEntry& file) {
    return isPrivatePath(info.private_paths, file.path) ? file.mode & ~07U : file.mode;
  };
  for (const FileEntry& file : info.files)
    text += file.isLink() ? fmt::format("  {} -> {}\n", file.path, file.link_target)
                          : fmt::format("  {:04o} {:>10}  {}  {}\n", mode_of(file), file.size,
                                        file.sha256.substr(0, 16), file.path);
  return text;
}

Result<int> runShow(Context& context, const ReleaseOptions& options) {
  CCTL_TRY(const release::ReleaseStore store, storeOf(context));
  CCTL_TRY(const ReleaseInfo info, loadNamed(context, options));
  if (context.json()) {
    Json json = releaseJson(info);
    json["commit"] = ops::commitJson(ops::readSourceCommit(store, info));
    const auto image = release::readProvenance(store, info);
    json["image"] = image ? Json{{"name", image->name}, {"digest", image->digest}} : Json();
    json["format"] = 1;
    context.printJson(json);
  } else {
    context.print(showText(store, info));
  }
  return 0;
}

std::function<Run(CLI::App&)> defineNamed(Result<int> (*run)(Context&, const ReleaseOptions&)) {
  return [run](CLI::App& app) -> Run {
    auto options = std::make_shared<ReleaseOptions>();
    app.add_option("SERVICE", options->service)->required();
    app.add_option("VERSION", options->version)->required();
    return [options, run](Context& context) { return run(context, *options); };
  };
}

// ---- prune -----------------------------------------------------------------------------------

struct PruneOptions {
  std::string service;
  size_t keep = 3;
};

Json pruneJson(const ServiceName& service, const ops::PruneOutcome& outcome) {
  Json removed = Json::array(), kept = Json::array(), missed = Json::array();
  for (const auto& item : outcome.items)
    (item.kept_by.empty() ? removed : kept)
        .push_back({{"where", item.where},
                    {"version", item.version},
                    {"size", item.size},
                    {"kept_by", item.kept_by}});
  for (const auto& [host, error] : outcome.missed)
    missed.push_back({{"host", host.str()}, {"error", error.message}});
  return {{"service", service.str()},
          {"removed", removed},
          {"kept", kept},
          {"specs", outcome.specs},
          {"missed_hosts", missed}};
}

std::string pruneText(const ServiceName& service, const ops::PruneOutcome& outcome, bool dry_run) {
  std::string text;
  uint64_t size = 0;
  size_t count = 0;
  for (const auto& item : outcome.items) {
    const bool kept = !item.kept_by.empty();
    text += fmt::format("{} {} in {}: {}\n", service, item.version, item.where,
                        kept      ? "stays, " + item.kept_by
                        : dry_run ? "would go"
                                  : "removed");
    if (!kept) size += item.size, ++count;
  }
  for (const auto& [host, error] : outcome.missed)
    text += fmt::format("{}: not pruned, and so neither is the local store: {}\n", host,
                        printable(error.message));
  return text + fmt::format("{}: {} and {} {}, {}\n", service, counted(count, "release"),
                            counted(static_cast<size_t>(outcome.specs), "spec"),
                            dry_run ? "would go" : "removed", humanSize(size));
}

Result<std::vector<ServiceName>> retiredServices(ops::Operation& operation) {
  CCTL_TRY(std::vector<ServiceName> services, ops::servicesWithHistory(operation.registers));
  std::erase_if(services, [&](const ServiceName& service) {
    return operation.inventory().hasService(service) || isBuiltIn(service);
  });
  CCTL_TRY(auto batch, registry::RegisterSnapshot::take(
                           operation.registers, ops::registersOfServices({"desired/"}, services)));
  std::erase_if(services, [&](const ServiceName& service) {
    const Result<ops::Desired> desired = ops::readDesired(batch, service);
    return !desired || !desired->version.empty();
  });
  return services;
}

Result<int> runPrune(Context& context, const PruneOptions& options) {
  CCTL_TRY(const Inventory* inventory, context.inventory());
  std::vector<ServiceName> services;
  for (const auto& [name, manifest] : inventory->services)
    if (options.service.empty() || name.str() == options.service ||
        inventory->applicationOf(name).str() == options.service)
      services.push_back(name);
  if (services.empty()) {
    // A retired service may have no manifest any more.
    CCTL_TRY(const ServiceName gone, asUsage(parseServiceName(options.service)));
    CCTL_CHECK(context.checkKnown(gone));
    services.push_back(gone);
  }
  if (!context.globals().dry_run)
    CCTL_CHECK(context.confirm(fmt::format(
        "Remove releases of {} that nothing runs or goes back to, here and on every host?",
        options.service.empty() ? "all services" : options.service)));
  CCTL_TRY(const Millis wait, context.lockWait());
  CCTL_TRY(ops::Operation * operation, context.operation());
  if (options.service.empty()) {
    CCTL_TRY(const std::vector<ServiceName> retired, retiredServices(*operation));
    services.append_range(retired);
  }
  const bool dry_run = context.globals().dry_run;
  ops::HostErrors missed;
  Json list = Json::array();
  auto sharing = clustersSharingStore(*inventory);
  std::vector<ops::PruneRequest> requests;
  requests.reserve(services.size());
  for (const ServiceName& service : services)
    requests.push_back(
        {service, options.keep, dry_run, wait, sharing[inventory->applicationOf(service)]});
  const std::vector<Result<ops::PruneOutcome>> outcomes = ops::prune(*operation, requests);
  for (size_t i = 0; i < services.size(); ++i) {
    if (!outcomes[i]) continue;
    missed.insert(outcomes[i]->missed.begin(), outcomes[i]->missed.end());
    if (context.json())
      list.push_back(pruneJson(services[i], *outcomes[i]));
    else
      context.print(pruneText(services[i], *outcomes[i], dry_run));
  }
  for (const auto& outcome : outcomes) CCTL_CHECK(outcome);
  if (context.json()) context.printJson({{"format", 1}, {"dry_run", dry_run}, {"services", list}});
  return errorsExitCode(missed);
}

Run definePrune(CLI::App& app) {
  auto options = std::make_shared<PruneOptions>();
  app.add_option("SERVICE", options->service);
  app.add_option("--keep", options->keep);
  return [options](Context& context) { return runPrune(context, *options); };
}

// ---- verify ----------------------------------------------------------------------------------

// What one line of `verify` says of an installed release or a running process.
struct Verdict {
  bool good = true;
  std::string text;
};

// Against the shim's own record, and against the release of the local store where there is one.
Verdict judge(const Inventory& inventory, const protocol::VerifyItem& item) {
  if (!item.problems.empty()) {
    std::string text;
    for (const std::string& problem : item.problems) text += (text.empty() ? "" : "; ") + problem;
    return {false, text};
  }
  if (item.digest.empty() && item.version == kSystemVersion) return {true, "has no release"};
  if (item.digest.empty()) return {false, "is not installed there any more: deploy it again"};
  const Version version(item.version);
  const auto local =
      release::ReleaseStore(inventory.releases)
          .load(ops::storedName(inventory, ServiceName(item.service), version), version);
  if (!local) return {true, "exact (by the host's own record: not in the local store)"};
  if (local->digest != item.digest)
    return {false, "another release than the local store's under this version"};
  return {true, "exact"};
}

std::string subjectOf(const protocol::VerifyItem& item) {
  return item.index ? fmt::format("{}/{} pid {}", item.service, *item.index, item.pid)
                    : item.service;
}

// Where it belongs, or may be left; others are looked at as well, but may be away. Empty: not
// known, so that all count.
std::set<HostName> placesOf(Context& context, const std::string& service) {
  std::set<HostName> hosts;
  if (service.empty()) return hosts;
  const auto registers = context.registers();
  if (!registers) return hosts;
  const auto desired = ops::readDesired(**registers, ServiceName(service));
  if (!desired) return hosts;
  for (const auto& [index, host] : desired->placement) hosts.insert(HostName(host));
  for (const std::string& host : desired->left_on) hosts.insert(HostName(host));
  return hosts;
}

Result<int> runVerify(Context& context, const std::string& service) {
  if (!service.empty()) CCTL_CHECK((*context.inventory())->service(service));
  CCTL_TRY(const std::vector<HostName> hosts, context.limitedHosts());
  CCTL_TRY(ops::Fleet * fleet, context.fleet());
  fleet->begin(hosts, ops::Need::kShim);
  ssh::FanOutOptions fan_out;
  fan_out.forks = fleet->forks();
  using Items = std::vector<protocol::VerifyItem>;
  const auto results =
      ssh::forEachHost<Items>(hosts.size(), fan_out, [&](size_t i) -> Result<Items> {
        CCTL_TRY(ops::HostConnection * connection, fleet->await(hosts[i]));
        return ops::verifyHost(*connection, service, &context.cancel());
      });
  Json list = Json::array();
  Table table({"HOST", "WHAT", "VERSION", "RESULT"});
  size_t bad = 0, checked = 0;
  ops::HostErrors missed;
  for (size_t i = 0; i < hosts.size(); ++i) {
    if (!results[i]) {
      missed.emplace(hosts[i], results[i].error());
      table.add({hosts[i].str(), "-", "-", results[i].error().message}, Style::kBad);
      list.push_back({{"host", hosts[i].str()}, {"error", results[i].error().message}});
      continue;
    }
    for (const protocol::VerifyItem& item : *results[i]) {
      const Verdict verdict = judge(fleet->inventory(), item);
      ++checked, bad += verdict.good ? 0 : 1;
      table.add({hosts[i].str(), subjectOf(item), item.version, verdict.text},
                verdict.good ? Style::kPlain : Style::kBad);
      Json json = protocol::encode(item);
      json["host"] = hosts[i].str(), json["exact"] = verdict.good, json["result"] = verdict.text;
      list.push_back(json);
    }
  }
  if (context.json())
    context.printJson({{"format", 1}, {"items", list}});
  else
    context.print(table.text(context.painter()) +
                  fmt::format("{} checked, {} not exact, {} not looked at\n", checked, bad,
                              counted(missed.size(), "host")));
  if (!missed.empty())
    if (const std::set<HostName> places = placesOf(context, service); !places.empty())
      std::erase_if(missed, [&](const auto& one) { return !places.contains(one.first); });
  const int code = errorsExitCode(missed);
  return bad > 0 && code != kExitInterrupted ? kExitRefused : code;
}

Run defineVerify(CLI::App& app) {
  auto service = std::make_shared<std::string>();
  app.add_option("SERVICE", *service);
  return [service](Context& context) {
    return forEachProcess(context, *service, std::bind_front(runVerify, std::ref(context)));
  };
}

}  // namespace

std::vector<Command> releaseCommands() {
  std::vector<Command> store = {
      {"add", "Add a directory or a file as a new version", "", defineAdd, {}},
      {"build", "Build the current commit as a new version", "", defineReleaseBuild, {}},
      looking(
          {"list", "List the releases in the local store, or on the hosts", "", defineList, {}}),
      looking(
          {"show", "Show the files and requirements of a release", "", defineNamed(runShow), {}}),
      {"prune", "Delete old releases locally and on hosts", "", definePrune, {}}};
  for (Command& command : releaseStagingCommands()) store.push_back(std::move(command));
  for (Command& command : signOffCommands()) store.push_back(std::move(command));
  return {
      {"release", "Add, sign and push releases", "Releases", {}, store},
      looking({"verify",
               "Check that the releases on hosts are unmodified",
               "Releases",
               defineVerify,
               {}}),
  };
}

}  // namespace cctl::cli
