#include "cli/import/merge_import.h"

#include <algorithm>
#include <filesystem>

#include "base/file.h"
#include "cli/import/merge_secrets.h"
#include "model/compose/nodes.h"
#include "model/core/text_diff.h"
#include "model/parse/disk_files.h"

namespace cctl::cli {
namespace {

bool keepsItsData(const Node& old, const Node& fresh) {
  using compose::memberOf;
  return std::ranges::all_of(memberOf(old, "volumes").members(),
                             [&](const Node::Member& one) {
                               return memberOf(fresh, "volumes").find(one.key) != nullptr;
                             }) &&
         std::ranges::all_of(memberOf(old, "mounts").items(), [&](const Node& one) {
           return one.find("read_only") != nullptr ||
                  std::ranges::any_of(memberOf(fresh, "mounts").items(), [&](const Node& other) {
                    return memberOf(one, "host") == memberOf(other, "host");
                  });
         });
}

class ImportMerger {
 public:
  ImportMerger(const Inventory& inventory, const compose::Conversion& conversion,
               const ImportRecord& last)
      : inventory_(inventory), conversion_(conversion), last_(last) {}

  Result<MergedImport> merge() {
    merged_.record = last_;
    compareServices();
    noteCopiedPaths();
    CCTL_TRY(const MergedSecrets secrets, addSecrets());
    for (const auto& [name, text] : conversion_.files)
      if (!name.starts_with("secrets/")) CCTL_CHECK(addFile(name, withSecretNames(text, secrets)));
    if (const std::string name = conversion_.private_dir + "/.gitignore"; !exists(pathOf(name)))
      merged_.files[name] = "*\n";
    return std::move(merged_);
  }

 private:
  std::string pathOf(const std::string& name) const {
    return std::filesystem::path(inventory_.directory) / name;
  }
  static std::string manifestName(const std::string& service) {
    return fmt::format("services/{}.yaml", service);
  }
  void note(const std::string& name, std::string text, std::string hint) {
    merged_.notes.push_back({{pathOf(name)}, std::move(text), std::move(hint)});
  }

  void compareServices() {
    std::map<std::string, std::string> former = last_.versions;
    for (const auto& [unused, service] : conversion_.services) {
      const std::string& name = service.cluster_name;
      const std::string& version = merged_.record.versions[name] = service.release.version;
      const auto old = former.extract(name);
      if (old || exists(pathOf(manifestName(name)))) merged_.known.insert(name);
      if (old && old.mapped() != version) {
        merged_.upgraded.insert(name);
        merged_.record.reverted.erase(name);
        merged_.record.replaced[name] = old.mapped();
        note(manifestName(name), "Compose now has version " + version,
             "the commands below deploy it; `apply` would give its settings to the old one");
      } else if (old && service.build) {
        note(manifestName(name),
             "its image is not built again, so edits of its source take no effect",
             fmt::format("build it, and deploy a new version of {} with --image", name));
      }
    }
    for (const auto& [name, version] : former)
      if (exists(pathOf(manifestName(name))))
        note(manifestName(name), "this import does not have the service, and leaves it as it is",
             "retire it if it is no longer needed");
  }

  void noteCopiedPaths() {
    for (const auto& [path, source] : conversion_.data.to_host)
      for (const auto& [name, text] : last_.files)
        if (source.kind == compose::DataSource::Kind::kPath && text.contains(path))
          note(name,
               fmt::format("{} is copied only once, so later edits there take no effect",
                           source.name),
               fmt::format("copy them to {} on the host", path));
    for (const auto& [service, sources] : conversion_.data.to_volumes)
      for (const auto& [volume, source] : sources)
        if (source.kind == compose::DataSource::Kind::kPath && merged_.known.contains(service))
          note(
              manifestName(service),
              fmt::format("{} is copied only once, so later edits there take no effect",
                          source.name),
              fmt::format(
                  "`tar -c -C {} . | clusterctl data import {}/0 --volume {}` replaces that volume",
                  source.name, service, volume));
  }

  // Those of the services that this import does not have.
  std::string textOfFormerFiles() const {
    std::string text;
    for (const auto& [name, unused] : last_.files)
      if (!conversion_.files.contains(name)) text += DiskFiles().read(pathOf(name)).value_or("");
    return text;
  }

  Result<MergedSecrets> addSecrets() {
    const std::string name = conversion_.private_dir + "/values.yaml";
    if (!conversion_.files.contains(name)) return MergedSecrets();
    CCTL_TRY(const std::string present,
             exists(pathOf(name)) ? DiskFiles().read(pathOf(name)) : Result<std::string>(""));
    Result<MergedSecrets> secrets =
        mergeSecrets(present, conversion_.files.at(name), last_, textOfFormerFiles());
    if (!secrets) return fail(secrets.error().context(pathOf(name)));
    merged_.files[name] = secrets->text;
    merged_.record.secrets = secrets->digests;
    if (present.empty() && !merged_.known.empty())
      note(name, "this file is new, and has the values of Compose",
           "if you have rotated a secret elsewhere, bring that value here");
    if (!secrets->kept.empty())
      note(name, fmt::format("Compose has another value for {}", fmt::join(secrets->kept, ", ")),
           "this file keeps its own, as after a rotation");
    if (!secrets->replaced.empty()) {
      const std::string copy = unusedCopyName();
      merged_.files[copy] = present;
      note(name, fmt::format("Compose has changed {}", fmt::join(secrets->replaced, ", ")),
           "the former values are in " + pathOf(copy));
    }
    return secrets;
  }

  // It sorts before values.yaml, and so is written first.
  std::string unusedCopyName() const {
    for (int number = 1;; ++number)
      if (std::string name = fmt::format("{}/former-{}.yaml", conversion_.private_dir, number);
          !exists(pathOf(name)))
        return name;
  }

  Result<void> addFile(const std::string& name, const std::string& fresh) {
    const std::string path = pathOf(name);
    merged_.record.files[name] = merged_.files[name] = fresh;
    if (!exists(path)) return {};
    CCTL_TRY(const std::string present, DiskFiles().read(path));
    if (present == fresh) return {};
    const bool is_manifest = name.starts_with("services/");
    std::string& text = merged_.files[name] = present;
    if (last_.files.contains(name)) {
      if (is_manifest)
        text = mergeManifest(name, present, fresh);
      else if (present == last_.files.at(name))
        text = fresh;
    } else if (!is_manifest && (merged_.known.empty() || !last_.host.empty())) {
      return fail(Code::kUsage,
                  "nothing was written, because {} exists and is not from this project; rename it",
                  path);
    } else {
      note(name, "it stays as it is, because this checkout has no record of the last import",
           "make the changes that you want by hand");
    }
    merged_.changes += unifiedDiff(path, path, present, text);
    merged_.differences += unifiedDiff(path, "Compose", text, fresh);
    return {};
  }

  std::string mergeManifest(const std::string& name, const std::string& present,
                            const std::string& fresh) {
    std::string text = mergeLines(last_.files.at(name), present, fresh);
    const Manifest* old =
        inventory_.findService(ServiceName(std::filesystem::path(name).stem().string()));
    Node node;
    Problems problems;
    const bool is_valid = old != nullptr && parseYaml(text, name, node, problems);
    if (text == present || (is_valid && keepsItsData(old->source, node))) return text;
    if (is_valid && old->container && !old->container->volumes.empty())
      merged_.keeping_storage.insert(old->service.str());
    note(name,
         is_valid ? "it stays as it is, because the service would lose a volume or a mount"
                  : "it stays as it is, because its edits do not fit the changes",
         "make the changes that you want by hand");
    return present;
  }

  const Inventory& inventory_;
  const compose::Conversion& conversion_;
  const ImportRecord& last_;
  MergedImport merged_;
};

}  // namespace

Result<MergedImport> mergeImport(const Inventory& inventory, const compose::Conversion& conversion,
                                 const ImportRecord& last) {
  return ImportMerger(inventory, conversion, last).merge();
}

}  // namespace cctl::cli
