#include "ops/change/storage_edits.h"

#include <algorithm>

#include "model/core/host_paths.h"
#include "model/core/lasting_paths.h"
#include "ops/artifacts/specs.h"
#include "ops/engine/data_copy.h"
#include "ops/plan/storage_warnings.h"

namespace cctl::ops {
namespace {

std::map<std::string, std::string> dataVariablesOf(const Manifest& manifest) {
  std::map<std::string, std::string> found;
  for (const auto& [name, value] : manifest.env)
    for (const char* ending : {"DATA", "DATADIR", "DATA_DIR", "DATA_PATH"})
      if (manifest.container && name.ends_with(ending) &&
          value.text.find("{{") == std::string::npos)
        found[name] = value.text;
  return found;
}

// The host is asked about that directory as if it were a mount.
bool isEmptyPartOfVolume(Operation& operation, const ContainerSettings& container,
                         const Placed& where, const std::string& path) {
  const Result<HostConnection*> host = operation.fleet.await(where.host);
  for (const auto& [name, inside] : container.volumes) {
    if (!host || !path.starts_with(inside + "/") || path == inside + "/") continue;
    const std::string volume = paths::join(
        paths::dataDir((*host)->root, where.instance.service.str(), where.instance.index), name);
    const std::string part = volume + path.substr(inside.size());
    protocol::StorageUse use{.volumes = container.volumes};
    use.mounts.push_back({.host = part, .inside = path});
    const auto found =
        inspectData(operation, where.host, {.instance = operation.ref(where.instance), .use = use});
    return found && std::ranges::count(found->storage.filled, volume) > 0 &&
           std::ranges::count(found->storage.filled, part) == 0;
  }
  return false;
}

// A stopped instance may get the path, because an operator or a restore can still fill it.
Result<void> checkDataVariables(Operation& operation, const Planned& planned,
                                const Manifest& deployed) {
  const Manifest& manifest = planned.intent.manifest();
  const Desired& desired = planned.snapshot.desired;
  std::map<std::string, std::string> before = dataVariablesOf(deployed);
  for (const auto& [name, path] : dataVariablesOf(manifest))
    for (const Placed& where : placementOf(manifest.service, desired))
      if (before[name] != path && !desired.held.contains(where.instance.index) &&
          planned.snapshot.hosts.contains(where.host) &&
          isEmptyPartOfVolume(operation, *manifest.container, where, path))
        return fail(Code::kRefused,
                    "{} was not changed, because {} would lead it to {}, which has none of its "
                    "files; undo that edit, or stop it, apply, and move or restore the data; "
                    "--without-data goes on, and deletes nothing",
                    where.instance, name, path);
  return {};
}

}  // namespace

Result<void> checkStorageEdits(Operation& operation, const Planned& planned) {
  const Manifest& manifest = planned.intent.manifest();
  const Desired& desired = planned.snapshot.desired;
  const std::vector<std::string> unsaved = pathsOutsideDump(manifest);
  if (!manifest.stateful || !planned.intent.awaiting_restore.empty() ||
      (unsaved.empty() && dataVariablesOf(manifest).empty()))
    return {};
  std::optional<Spec> deployed;
  if (!desired.spec_digest.empty()) {
    deployed = fetchSpecIfEdited(operation, manifest.service, Version(desired.version),
                                 desired.spec_digest)
                   .value_or(std::nullopt);
    if (!deployed) return {};
    CCTL_CHECK(checkDataVariables(operation, planned, deployed->manifest));
  }
  if (unsaved.empty() || (deployed && pathsOutsideDump(deployed->manifest) == unsaved)) return {};
  return fail(
      Code::kRefused,
      "{}: nothing was changed: its dump omits {}, which a restore would then remove; delete "
      "`dump` and `load` to save all files, or pass --without-data if those do not matter",
      manifest.service, fmt::join(unsaved, ", "));
}

Result<void> checkNewSharedPaths(Operation& operation, const Planned& planned,
                                 const ReleaseInfo& release) {
  const Desired& desired = planned.snapshot.desired;
  if (desired.spec_digest.empty()) return {};
  for (const std::string& path : lastingPaths(planned.intent.manifest().shared)) {
    const auto hidden = std::ranges::find_if(release.files, [&](const FileEntry& file) {
      return file.path.starts_with(path + "/") &&
             file.path.find("/.", path.size()) == std::string::npos;
    });
    if (hidden == release.files.end()) continue;
    const auto deployed = fetchSpecIfEdited(operation, planned.intent.service(),
                                            Version(desired.version), desired.spec_digest)
                              .value_or(std::nullopt);
    if (deployed && std::ranges::count(deployed->manifest.shared, path) == 0)
      return fail(
          Code::kRefused,
          "{}: nothing was changed: sharing {} would hide the release's {}; share a directory "
          "without such files, or pass --without-data",
          planned.intent.service(), path, hidden->path);
  }
  return {};
}

}  // namespace cctl::ops
