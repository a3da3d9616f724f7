#include "cli/import/import_command.h"

#include <CLI/CLI.hpp>
#include <filesystem>
#include <future>
#include <nlohmann/json.hpp>

#include "base/file.h"
#include "cli/exit_codes.h"
#include "cli/format/report.h"
#include "cli/import/import_report.h"
#include "cli/import/new_files.h"
#include "cli/import/this_machine.h"
#include "model/compose/read_project.h"
#include "model/compose/service_names.h"
#include "model/parse/disk_files.h"
#include "model/parse/init_files.h"
#include "model/place/placement.h"
#include "release/image/fetch.h"
#include "release/image/provenance.h"
#include "release/release_store.h"

namespace cctl::cli {
namespace {

namespace fs = std::filesystem;

struct ImportOptions {
  compose::Sources sources;
  std::string host;
};

// Empty if the inventory has a cluster file.
Result<NewFiles> newClusterFile(const std::string& dir, const std::string& name,
                                const std::string& host) {
  for (const char* file : {"/cluster.yaml", "/cluster.yml", "/cluster.json"})
    if (exists(dir + file)) return NewFiles();
  CCTL_TRY(const HostName first, asUsage(parseHostName(host.empty() ? "localhost" : host)));
  return NewFiles{{"cluster.yaml", oneHostCluster(name, first.str(), "../releases")}};
}

Result<ImageConfig> storedImageConfig(const Inventory& inventory, const compose::Service& service) {
  const std::string dir =
      release::ReleaseStore(inventory.releases)
          .filesDirectory(ServiceName(service.cluster_name), Version(service.release.version));
  for (const ImageArchitecture& one : kImageArchitectures)
    if (const auto text = readFile(fmt::format("{}/{}", dir, one.config), kMaxImageConfig))
      return parseImageConfig(*text);
  return fail(Code::kNotFound, "not stored");
}

// Names such as "web 1" are common. A release that came from a file was added on purpose.
bool isOwnRelease(const Inventory& inventory, const compose::Service& service) {
  const release::ReleaseStore store(inventory.releases);
  const auto info = store.load(ServiceName(service.cluster_name), Version(service.release.version));
  const auto source = info ? release::readProvenance(store, *info) : std::nullopt;
  return !source || compose::containsAny(source->name, "oci: .tar") ||
         source->name.starts_with(service.image);
}

// Registries are asked side by side.
Result<void> readImageConfigs(Context& context, const Inventory& inventory,
                              compose::Project& project, ImportReport& report) {
  std::map<std::string, ImageConfig> configs;
  for (const auto& [name, service] : project.services)
    if (const auto config = storedImageConfig(inventory, service)) {
      (isOwnRelease(inventory, service) ? report.stored : report.doubtful).insert(name);
      configs[service.image] = *config;
    }
  std::map<std::string, std::future<Result<ImageConfig>>> asked;
  for (const auto& [name, service] : project.services)
    if (!service.build && service.refusals.empty() && !configs.contains(service.image) &&
        !asked.contains(service.image))
      asked[service.image] = std::async(std::launch::async, release::fetchImageConfig,
                                        service.image, std::cref(context.cancel()));
  for (auto& [image, answer] : asked) {
    const Result<ImageConfig> config = answer.get();
    if (config)
      configs[image] = *config;
    else if (config.error().code == Code::kCancelled)
      return fail(config.error());
    else
      context.progress().warning(
          "", fmt::format("cannot read {}: {}", printable(image), config.error().message));
  }
  for (auto& [name, service] : project.services) {
    if (configs.contains(service.image))
      service.image_config = configs[service.image];
    else if (service.refusals.empty())
      project.notes.add(service.where,
                        fmt::format("the image {}, so its own ports and volumes are unknown",
                                    service.build ? "is not built yet" : "could not be read"),
                        "check `ports` and `volumes` in the manifest");
  }
  return {};
}

// A new tag that cannot be read must not take a service's ports away, and the links to them.
// They stand in for the image's EXPOSE, as those of a Dockerfile do.
void keepKnownPorts(const Inventory& inventory, compose::Project& project) {
  for (auto& [name, service] : project.services) {
    const Manifest* manifest = inventory.findService(ServiceName(service.cluster_name));
    if (service.image_config || service.build || manifest == nullptr ||
        !manifest->hasPrivateNetwork())
      continue;
    for (const Port& port : manifest->ports)
      if (!port.fixed)
        service.dockerfile.ports.push_back(fmt::format(
            "{}/{}", manifest->container->inside_ports.at(port.name), port.udp ? "udp" : "tcp"));
  }
}

// By the names that they take. A manifest that is invalid takes that of its file.
std::map<std::string, std::string> manifestTexts(const Inventory& inventory) {
  const DiskFiles disk;
  std::map<std::string, std::string> texts;
  const std::string dir = inventory.directory + "/services/";
  for (const std::string& file : disk.list(dir).value_or(compose::Words()))
    texts.emplace(fs::path(file).stem(), disk.read(dir + file).value_or(""));
  for (const auto& [name, manifest] : inventory.services)
    texts[name.str()] = texts[inventory.applicationOf(name).str()] =
        disk.read(manifest.where.file).value_or("");
  return texts;
}

ProjectManifests manifestsOfProject(const Inventory& inventory, const std::string& project,
                                    const ImportRecord& last) {
  ProjectManifests all{manifestTexts(inventory)};
  std::erase_if(all.present, [&](const auto& one) {
    return !last.versions.contains(one.first) && !compose::belongsTo(one.second, project);
  });
  for (const auto& [path, text] : last.files)
    if (const std::string name = fs::path(path).stem();
        path.starts_with("services/") && !all.present.contains(name))
      all.removed[name] = text;
  return all;
}

void findNeighbors(const Inventory& inventory, compose::Project& project, ImportReport& report) {
  ServiceMap others = inventory.services;
  for (const auto& [name, service] : project.services)
    others.erase(ServiceName(service.cluster_name));
  report.has_neighbors = !others.empty();
  std::map<std::pair<int, bool>, ServiceName> holders;
  for (const auto& [name, manifest] : others)
    for (const Port& port : manifest.ports)
      if (port.fixed &&
          std::ranges::count(eligibleHosts(inventory, manifest), report.host.name) > 0)
        holders[{*port.fixed, port.udp}] = name;
  for (const auto& [name, service] : project.services)
    for (const compose::PortMapping& port : service.ports)
      if (const auto holder = holders.find({port.host_port, port.udp}); holder != holders.end()) {
        report.taken_ports.insert(port.host_port);
        project.notes.add(
            service.where,
            fmt::format("{} has port {} of this host", holder->second, port.host_port),
            "in the new manifest, choose another or replace it with a `route`");
      }
}

// A new file would hide that of an inventory which this one extends.
Result<void> checkNothingIsHidden(const Inventory& inventory, const NewFiles& files) {
  const auto check = [&](const std::string& name, const Location& where) -> Result<void> {
    if (!files.contains(name) || exists(fmt::format("{}/{}", inventory.directory, name))) return {};
    return fail(Code::kUsage,
                "nothing was written, because {} would replace {}; rename the service", name,
                where.file);
  };
  for (const auto& [name, manifest] : inventory.services)
    CCTL_CHECK(
        check(fmt::format("services/{}.yaml", inventory.applicationOf(name)), manifest.where));
  for (const auto& [name, source] : inventory.templates)
    CCTL_CHECK(check("templates/" + name, source.where));
  return {};
}

compose::Publishing publishingOn(const Inventory& inventory, const Host& host) {
  compose::Publishing publishing{
      .host_address = host.publishedAddress().value_or(""),
      .has_separate_advertise = host.advertise && *host.advertise != host.address};
  for (const auto& [name, manifest] : inventory.services) {
    if (!manifest.hasPrivateNetwork()) continue;
    for (const Port& port : manifest.ports) {
      compose::ExistingPort& existing = publishing.existing[name.str()].emplace_back();
      existing.mapping.inside = manifest.container->inside_ports.at(port.name);
      existing.mapping.host_port = port.fixed.value_or(0);
      existing.mapping.udp = port.udp;
      existing.scope = scopeOfPort(*manifest.container, port.name);
    }
  }
  return publishing;
}

compose::Destination destinationIn(const Inventory& inventory, const Host& host,
                                   const std::string& source) {
  compose::Destination destination{inventory.cluster, host.name.str(),
                                   publishingOn(inventory, host)};
  for (const auto& [name, unused] : inventory.secret_sources) destination.secret_names.insert(name);
  destination.source = source;
  destination.root = inventory.root;
  return destination;
}

Result<int> runImport(Context& context, const ImportOptions& options) {
  const std::string& dir = context.globals().inventory;
  const DiskFiles disk;
  CCTL_TRY(compose::Project project, compose::readProject(options.sources, thisMachine(disk)));
  CCTL_TRY(NewFiles files, newClusterFile(dir, project.name, options.host));
  CCTL_TRY(const Inventory inventory, loadClusterWith(dir, files));
  std::error_code error;
  const std::string source =
      fs::proximate(project.directory, fs::absolute(inventory.directory, error), error);
  compose::nameServices(project, source, manifestTexts(inventory));
  const std::string record_name = importRecordPath(project.cluster_name);
  const std::string shared_name = sharedRecordPath(project.cluster_name);
  CCTL_TRY(const ImportRecord last, readImportRecord(dir, project.cluster_name));
  const Host* host = inventory.findHost(HostName(options.host.empty() ? last.host : options.host));
  if (host == nullptr && options.host.empty())
    host = inventory.findHost(inventory.host_order.front());
  if (host == nullptr)
    return fail(Code::kUsage, "--host: the inventory has no host \"{}\"; see 'clusterctl hosts'",
                printable(options.host));

  compose::Destination destination = destinationIn(inventory, *host, source);
  const compose::Machine machine = thisMachine(disk, {dir, inventory.releases});
  ImportReport report;
  report.working_dir = machine.working_dir;
  report.own_dirs = {compose::joinPath(machine.working_dir, dir),
                     compose::joinPath(machine.working_dir, inventory.releases)};
  report.project_dir = project.directory;
  report.project = project.name;
  report.inventory = dir;
  report.host = *host;
  report.dry_run = context.globals().dry_run;
  report.ignored = project.ignored.sorted();
  CCTL_CHECK(readImageConfigs(context, inventory, project, report));
  keepKnownPorts(inventory, project);
  findNeighbors(inventory, project, report);
  const ProjectManifests earlier = manifestsOfProject(inventory, project.cluster_name, last);
  destination.earlier = earlier.present;
  report.conversion = compose::convertProject(std::move(project), destination, machine);
  if (!report.conversion.services.empty()) {
    report.former_holders = findFormerHolders(report.conversion, earlier);
    CCTL_TRY(report.merged, mergeImport(inventory, report.conversion, last));
    for (const Problem& note : report.merged.notes) report.conversion.notes.add(note);
    files.merge(report.merged.files);
    CCTL_CHECK(checkNothingIsHidden(inventory, files));
    CCTL_TRY(report.written, writeNewFiles(dir, files, report.dry_run));
    // The record comes last, so that an interrupted import can be repeated.
    report.merged.record.host = host->name.str();
    if (!report.dry_run) {
      const fs::path shared = fs::path(dir) / shared_name;
      CCTL_CHECK(makeDirs(shared.parent_path()));
      CCTL_CHECK(replaceFile(shared, sharedRecordText(report.merged.record), 0644));
      CCTL_CHECK(
          replaceFile(fs::path(dir) / record_name, importRecordText(report.merged.record), 0600));
    }
  }
  context.printEither(importJson(report), importText(report));
  return report.conversion.refused.empty() ? kExitOk : kExitBadInput;
}

}  // namespace

Run defineImport(CLI::App& app) {
  auto options = std::make_shared<ImportOptions>();
  app.add_option("FILE", options->sources.files);
  app.add_option("--host", options->host);
  app.add_option("--profile", options->sources.profiles)->allow_extra_args(false);
  app.add_option("--env-file", options->sources.env_files)->allow_extra_args(false);
  return [options](Context& context) { return runImport(context, *options); };
}

}  // namespace cctl::cli
