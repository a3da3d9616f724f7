#include "ops/change/storage_edits.h"

#include <algorithm>

#include "model/core/host_paths.h"
#include "model/core/lasting_paths.h"
#include "model/core/utf8.h"
#include "ops/artifacts/specs.h"
#include "ops/data/storage_warnings.h"

namespace cctl::ops {
namespace {

std::map<std::string, std::string> dataVariablesOf(const Manifest& manifest) {
  std::map<std::string, std::string> found;
  for (const auto& [name, value] : manifest.env)
    for (const char* ending : {"DATA", "DATADIR", "DATA_DIR", "DATA_PATH"})
      if (manifest.stateful && manifest.container && name.ends_with(ending) &&
          !value.text.contains("{{"))
        found[name] = value.text;
  return found;
}

// The host is asked about that directory as if it were a mount.
bool isEmptyPartOfVolume(Operation& operation, FileSurvey& survey,
                         const ContainerSettings& container, const Placed& where,
                         const std::string& path) {
  if (!operation.inventory().hosts.contains(where.host)) return false;
  const Result<HostConnection*> host = operation.fleet.await(where.host);
  for (const auto& [name, inside] : container.volumes) {
    if (!path.starts_with(inside + "/") || path == inside + "/") continue;
    const std::string volume =
        paths::join(paths::dataDir(host ? (*host)->root : "", where.instance.service.str(),
                                   where.instance.index),
                    name);
    const std::string part = volume + path.substr(inside.size());
    protocol::StorageUse use{.volumes = container.volumes};
    use.mounts.push_back({.host = part, .inside = path});
    const auto found =
        survey.inspect(where, {.instance = operation.ref(where.instance), .use = use});
    return std::ranges::count(found.storage.filled, volume) > 0 &&
           std::ranges::count(found.storage.filled, part) == 0;
  }
  return false;
}

// A stopped instance may get the path, because an operator or a restore can still fill it.
std::vector<EmptyDataPath> findEmptyDataPaths(Operation& operation, FileSurvey& survey,
                                              const Planned& planned, const Manifest& deployed) {
  const Manifest& manifest = planned.intent.manifest();
  const Desired& desired = planned.snapshot.desired;
  std::map<std::string, std::string> before = dataVariablesOf(deployed);
  // Any other new variable may name a directory for new data, but PostgreSQL had a default.
  const auto had_value = [&](const std::string& name) {
    return name == "PGDATA" ||
           std::ranges::any_of(deployed.env, [&](const auto& one) { return one.first == name; });
  };
  std::vector<EmptyDataPath> found;
  for (const auto& [name, path] : dataVariablesOf(manifest))
    for (const Placed& where : placementOf(manifest.service, desired))
      if (had_value(name) && before[name] != path && !isStopped(desired, where.instance.index) &&
          isEmptyPartOfVolume(operation, survey, *manifest.container, where, path))
        found.push_back({where.instance, name, path});
  return found;
}

// Placeholders such as .keep or an empty index.html do not count.
std::vector<std::string> releaseFilesBelow(const std::string& path, const ReleaseInfo& release) {
  constexpr size_t kMostInOneRequest = 1'000;
  std::vector<std::string> files;
  for (const FileEntry& file : release.files)
    if (files.size() < kMostInOneRequest && file.size > 0 && file.path.starts_with(path + "/") &&
        file.path.find("/.", path.size()) == std::string::npos)
      files.push_back(file.path);
  return files;
}

std::map<std::string, std::string> filesHiddenBy(const Manifest& manifest,
                                                 const ReleaseInfo& release) {
  std::map<std::string, std::string> hidden;
  for (const std::string& path : lastingPaths(manifest.shared))
    if (const auto files = releaseFilesBelow(path, release); !files.empty())
      hidden[path] = files.front();
  return hidden;
}

// Names those of `files` that the data directory of some instance lacks.
std::string nameUncopiedFiles(Operation& operation, FileSurvey& survey, const Placement& instances,
                              const std::vector<std::string>& files) {
  for (const Placed& one : instances) {
    const auto found =
        survey.inspect(one, {.instance = operation.ref(one.instance), .lasting = files});
    std::vector<std::string> missing = files;
    std::erase_if(missing, [&](const std::string& file) {
      return std::ranges::count(found.lasting_files, printable(file)) > 0;
    });
    if (!missing.empty())
      return missing.front() + (missing.size() > 1 ? " and other files there" : "");
  }
  return "";
}

std::string findMissedFiles(Operation& operation, FileSurvey& survey, const WantedService& wanted) {
  const Inventory& inventory = *wanted.inventory;
  if (!keepsFiles(wanted.manifest()) ||
      inheritedStorageWarning(inventory, wanted.manifest()).empty())
    return "";
  Placement others;
  for (const ServiceName& name : inventory.processesOf(inventory.applicationOf(wanted.service)))
    others.append_range(
        placementOf(name, readDesired(operation.registers, name).value_or(Desired())));
  return survey.nameFiles(others, lastingPathsOf(wanted.manifest()));
}

// The paths of the data directory that the program no longer sees, with the key that named each.
std::map<std::string, std::string> pathsHiddenByEdit(const Manifest& deployed,
                                                     const Manifest& manifest) {
  std::map<std::string, std::string> edits;
  const auto is_kept = [&](const std::string& path) {
    return manifest.container
               ? manifest.container->volumes.contains(path)
               : !deployed.container && std::ranges::count(manifest.shared, path) > 0;
  };
  for (const std::string& path : lastingPathsOf(deployed))
    if (path != "." && !is_kept(path))
      edits[path] = (deployed.container ? "the volume " : "the `shared` path ") + path;
  return edits;
}

// It only leads to a warning, so a host that cannot be inspected is skipped.
std::vector<DroppedStorage> findDroppedStorage(Operation& operation, const Planned& planned,
                                               const Manifest& deployed) {
  const Manifest& manifest = planned.intent.manifest();
  if (deployed.isGuest() || manifest.isGuest()) return {};
  std::map<std::string, std::string> edits = pathsHiddenByEdit(deployed, manifest);
  if (edits.empty() && deployed.stateful && !manifest.stateful) edits["."] = "`stateful`";
  FileSurvey survey(operation);
  std::vector<DroppedStorage> found;
  for (const auto& [path, edit] : edits)
    for (const Placed& one : planned.intent.reachable()) {
      const std::string files = survey.nameFiles({one}, {path});
      const Result<HostConnection*> host = operation.fleet.await(one.host);
      if (files.empty() || !host) continue;
      const std::string data =
          paths::dataDir((*host)->root, one.instance.service.str(), one.instance.index);
      found.push_back(
          {one.instance, edit, files, path == "." ? data : paths::join(data, path), path != "."});
    }
  return found;
}

}  // namespace

StorageEdits observeStorageEdits(Operation& operation, FileSurvey& survey,
                                 const WantedService& wanted, const Planned& planned) {
  const Manifest& manifest = wanted.manifest();
  const Desired& desired = planned.snapshot.desired;
  StorageEdits edits;
  if (!planned.intent.awaiting_restore.empty()) return edits;
  if (wanted.files && !manifest.isGuest()) edits.hidden = filesHiddenBy(manifest, *wanted.files);
  if (desired.spec_digest.empty()) {
    // Files that no commit has are often a developer's own uploads. Imported data replaces them.
    if (!edits.hidden.empty() &&
        (!manifest.build || !survey.nameFiles(planned.intent.reachable(), {"."}).empty()))
      edits.hidden.clear();
    edits.missed_files = findMissedFiles(operation, survey, wanted);
    return edits;
  }
  const bool has_data =
      std::ranges::any_of(planned.snapshot.generations(), &ObservedInstance::has_data);
  if (edits.hidden.empty() && dataVariablesOf(manifest).empty() && !has_data) return {};
  const std::optional<Spec> deployed =
      fetchSpecIfEdited(operation, manifest.service, Version(desired.version), desired.spec_digest)
          .value_or(std::nullopt);
  if (!deployed) return {};
  edits.empty_paths = findEmptyDataPaths(operation, survey, planned, deployed->manifest);
  edits.dropped = findDroppedStorage(operation, planned, deployed->manifest);
  for (const std::string& path : deployed->manifest.shared) edits.hidden.erase(path);
  for (auto& [path, files] : edits.hidden)
    files = nameUncopiedFiles(operation, survey, planned.intent.reachable(),
                              releaseFilesBelow(path, *wanted.files));
  std::erase_if(edits.hidden, [](const auto& one) { return one.second.empty(); });
  return edits;
}

}  // namespace cctl::ops
