#include "model/parse/load.h"

#include <algorithm>
#include <map>
#include <set>

#include "base/digest.h"
#include "model/config/defaults.h"
#include "model/config/failure_domains.h"
#include "model/core/node.h"
#include "model/core/utf8.h"
#include "model/parse/applications.h"
#include "model/parse/check.h"
#include "model/parse/check_secrets.h"
#include "model/parse/merge.h"
#include "model/parse/read_consul.h"
#include "model/parse/read_guests.h"
#include "model/parse/read_teams.h"
#include "model/parse/reader.h"
#include "model/parse/schema.h"

namespace cctl {
namespace {

constexpr std::string_view kExtensions[] = {".yaml", ".yml", ".json"};
constexpr size_t kMaxFiles = 2'000;  // in one directory
constexpr size_t kMaxBases = 8;
constexpr int kMaxFolderDepth = 4;  // searched below services/; links may form a loop

bool endsWith(std::string_view text, std::string_view end) {
  return text.size() > end.size() && text.substr(text.size() - end.size()) == end;
}

bool isDocument(std::string_view name) {
  return std::any_of(std::begin(kExtensions), std::end(kExtensions),
                     [&](std::string_view extension) { return endsWith(name, extension); });
}

// What editors and version control leave behind.
bool isLeftover(std::string_view name) {
  return name[0] == '.' || name[0] == '#' || endsWith(name, "~") || endsWith(name, ".bak") ||
         endsWith(name, ".orig") || endsWith(name, ".swp");
}

// The inventory's own directory, or one that it extends.
struct Layer {
  std::string dir;
  size_t depth = 0;  // 0 for the inventory's own directory
  std::optional<Node> cluster{};

  std::string path(std::string_view name) const { return fmt::format("{}/{}", dir, name); }
};

const std::string& serviceNameIn(const Node& manifest) {
  const Node* name = manifest.find("service");
  return (name != nullptr ? *name : manifest).text();
}

class Loader {
 public:
  Loader(const FileSource& files, const std::string& dir) : files_(files) {
    layers_.push_back({dir.empty() ? "." : dir});
  }

  LoadedInventory load() {
    inventory_.directory = layers_[0].dir;
    loadCluster();
    loadServices();
    for (const Layer& layer : layers_) loadTemplates(layer);
    for (auto& [name, manifest] : inventory_.services)
      applyDefaultReactions(manifest, inventory_.templates);
    if (inventory_.has_default_registry) {  // the services' `spread` is known only now
      inventory_.registry_hosts = defaultRegistryHosts(inventory_);
      if (!inventory_.serve.names_hosts) inventory_.serve.hosts = inventory_.registry_hosts;
    }
    // A half-read cluster makes every name in the services look unknown.
    if (cluster_read_ && isOfTeam())
      checkTeamInventory(inventory_, problems_, warnings_);
    else if (cluster_read_)
      checkInventory(inventory_, services_read_, problems_, warnings_);
    if (files_.isEditable()) checkSecretTagsInVariables(inventory_, problems_);
    std::sort(inventory_.files.begin(), inventory_.files.end());
    LoadedInventory loaded;
    loaded.problems = problems_.sorted();
    loaded.warnings = inventory_.warnings = warnings_.sorted();
    if (loaded.problems.empty()) {
      inventory_.digest = digest();
      loaded.inventory = std::move(inventory_);
    } else if (cluster_read_) {
      loaded.usable = usablePart(loaded.problems);
    }
    return loaded;
  }

 private:
  bool isOfTeam() const { return inventory_.source.find("team") != nullptr; }

  // A team's inventory knows nothing of its hosts. Its master adds the real defaults.
  std::optional<Manifest> readOwnManifest(const Node& node) {
    if (!isOfTeam()) return readManifest(node, problems_);
    auto manifest = readManifest(withTeamDefaults(node, {.hosts = "all"}), problems_);
    if (manifest) manifest->source = withoutKeys(node, {"build"});
    return manifest;
  }

  // Nothing when what is wrong lies in cluster.yaml, whoever found it.
  std::optional<Inventory> usablePart(const std::vector<Problem>& problems) const {
    std::set<std::string> bad_files;
    for (const Problem& problem : problems) {
      const std::string& file = problem.where.file;
      if (isInFolder(file, "templates")) continue;
      if (!isInFolder(file, "services")) return std::nullopt;
      bad_files.insert(file);
    }
    const auto is_missing = [&](const ServiceName& name) {
      return !inventory_.services.contains(name) && inventory_.teamOf(name) == nullptr;
    };
    for (const auto& [name, manifest] : inventory_.services)
      if (std::ranges::any_of(manifest.depends_on, is_missing) ||
          std::ranges::any_of(manifest.links, is_missing, &ServiceLink::target))
        bad_files.insert(manifest.where.file);
    Inventory usable = inventory_;
    usable.is_partial = !bad_files.empty();
    std::erase_if(usable.services,
                  [&](const auto& one) { return bad_files.contains(one.second.where.file); });
    std::erase_if(usable.applications, [&](const auto& one) {
      return bad_files.contains(one.second.source.where().file);
    });
    return usable;
  }

  bool isInFolder(const std::string& file, std::string_view folder) const {
    return std::any_of(layers_.begin(), layers_.end(),
                       [&](const Layer& layer) { return file.starts_with(layer.path(folder)); });
  }

  // Records the file. The digest does not depend on where the directories are.
  Result<std::string> read(const Layer& layer, const std::string& name) {
    CCTL_TRY(std::string text, files_.read(layer.path(name)));
    digests_[std::string(layer.depth, '^') + "/" + name] = sha256Hex(text);
    inventory_.files.push_back(layer.path(name));
    return text;
  }

  std::string digest() const {
    std::string all;
    for (const auto& [path, hex] : digests_) all += hex + "  " + path + "\n";
    return sha256Hex(all);
  }

  void loadCluster() {
    const bool found = loadClusterFile(layers_[0]);
    if (!found && layers_[0].dir == "inventory" && files_.read("cluster.yaml"))
      problems_.add({layers_[0].dir, 0, 0}, "not found, but the current directory is an inventory",
                    "pass `-i .`, or run the command in the parent directory");
    else if (!found && layers_[0].dir == "inventory" &&
             (files_.read("../inventory/cluster.yaml") ||
              files_.read("../../inventory/cluster.yaml")))
      problems_.add({layers_[0].dir, 0, 0}, "not found, but a parent directory has one",
                    "run the command there, or name that inventory with -i");
    else if (!found)
      problems_.add({layers_[0].dir, 0, 0}, "there is no cluster.yaml in this directory",
                    "write one with `clusterctl init`, or name another directory with -i");
    bool complete = true;
    while (complete && layers_.back().cluster && layers_.back().cluster->find("extends") != nullptr)
      complete = addBase(*layers_.back().cluster->find("extends"));
    for (const Layer& layer : layers_) inventory_.directories.push_back(layer.dir);
    layers_complete_ = complete;
    // Without its base, the keys that a cluster inherits would be reported as missing.
    if (!layers_[0].cluster || !complete) return;
    std::optional<Node> merged;
    for (auto layer = layers_.rbegin(); layer != layers_.rend(); ++layer) {
      if (!layer->cluster) continue;
      const Node own = withoutKeys(*layer->cluster, {"extends", "overrides"});
      merged = merged ? mergeCluster(*merged, own) : own;
    }
    inventory_.source = std::move(*merged);
    readCluster(inventory_.source, layers_[0].dir, inventory_, problems_);
    cluster_read_ = problems_.size() == duplicate_cluster_files_;
  }

  // False if the base cannot be used.
  bool addBase(const Node& extends) {
    const auto path = readLocalPath(extends, "extends", problems_);
    if (!path) return false;
    Layer base{files_.simplify(*path), layers_.size()};
    const bool repeated = std::any_of(layers_.begin(), layers_.end(), [&](const Layer& layer) {
      return files_.simplify(layer.dir) == base.dir;
    });
    if (repeated || layers_.size() > kMaxBases) {
      problems_.add(extends.where(),
                    repeated ? fmt::format("extends: {} would extend itself", base.dir)
                             : fmt::format("extends: more than {} levels", kMaxBases),
                    "remove `extends` from the last base");
      return false;
    }
    const bool found = loadClusterFile(base);
    if (!found && !files_.list(base.path("services")) && !files_.list(base.path("templates"))) {
      problems_.add(
          extends.where(),
          fmt::format("extends: {} is not a directory with cluster.yaml, services/ or templates/",
                      printable(base.dir)),
          "name such a directory, relative to this file");
      return false;
    }
    if (base.cluster && !MapReader(*base.cluster, "cluster", problems_).ok()) base.cluster.reset();
    const bool usable = !found || base.cluster.has_value();
    layers_.push_back(std::move(base));
    return usable;
  }

  // False if the directory has none.
  bool loadClusterFile(Layer& layer) {
    std::vector<std::string> found;
    for (const std::string_view extension : kExtensions) {
      const std::string name = "cluster" + std::string(extension);
      const auto text = read(layer, name);
      if (!text && text.error().code == Code::kNotFound) continue;
      found.push_back(layer.path(name));
      if (found.size() == 1) layer.cluster = parseDocument(found[0], text);
    }
    if (found.size() > 1) {
      problems_.add({found[1], 0, 0}, fmt::format("{} is there too", found[0]), "remove one");
      ++duplicate_cluster_files_;
    }
    return !found.empty();
  }

  // A map with errors is still returned, so that its other errors are found in the same run.
  std::optional<Node> parseDocument(const std::string& file, const Result<std::string>& text) {
    if (!text) {
      addReadError(file, text.error());
      return std::nullopt;
    }
    Node node;
    if (!parseYaml(*text, file, node, problems_) && !node.isMap()) return std::nullopt;
    return node;
  }

  void addReadError(const std::string& file, const Error& error) {
    std::string message = error.message;
    if (message.compare(0, file.size() + 2, file + ": ") == 0) message.erase(0, file.size() + 2);
    const bool says_what_to_do = message.find("; ") != std::string::npos;
    problems_.add({file, 0, 0}, printable(message),
                  says_what_to_do ? "" : "make it a file that can be read");
  }

  // Names in a directory that may be missing.
  std::vector<std::string> list(const std::string& dir) {
    auto names = files_.list(dir);
    if (!names) {
      if (names.error().code != Code::kNotFound) addReadError(dir, names.error());
      return {};
    }
    if (names->size() > kMaxFiles) {
      problems_.add({dir, 0, 0}, fmt::format("more than {} files", kMaxFiles), "split it up");
      names->resize(kMaxFiles);
    }
    names->erase(std::remove_if(names->begin(), names->end(), isLeftover), names->end());
    return *names;
  }

  // From the farthest base on, each directory replaces manifests and then applies its overrides.
  void loadServices() {
    const size_t before = problems_.size();
    std::vector<Node> manifests;
    bool all_known = layers_complete_;
    for (auto layer = layers_.rbegin(); layer != layers_.rend(); ++layer) {
      const size_t before_layer = problems_.size();
      const std::vector<Node> own = parseManifests(*layer);
      all_known = all_known && problems_.size() == before_layer;
      for (const Node& node : own)
        std::erase_if(manifests, [&](const Node& inherited) {
          return !serviceNameIn(node).empty() && serviceNameIn(inherited) == serviceNameIn(node);
        });
      manifests.insert(manifests.end(), own.begin(), own.end());
      if (const Node* overrides = layer->cluster ? layer->cluster->find("overrides") : nullptr)
        applyOverrides(*overrides, all_known, manifests);
    }
    if (cluster_read_ && inventory_.ingress)
      addService(ingressManifest(*inventory_.ingress, inventory_.serve.route,
                                 inventory_.source.find("ingress")->where()));
    const Node* consul =
        cluster_read_ && inventory_.consul ? inventory_.source.find("consul") : nullptr;
    if (consul != nullptr) addService(consulAgentManifest(inventory_, consul->where()));
    for (const Node& node : manifests)
      if (node.find("processes") == nullptr) addService(node);
    for (const Node& node : manifests)
      if (node.find("processes") != nullptr) addApplication(node);
    passUsersToGuests(inventory_);
    services_read_ = problems_.size() == before;
    if (consul == nullptr) return;
    inventory_.templates[kConsulAgentTemplate] = {
        kConsulAgentTemplate, consulAgentConfigText(inventory_), consul->where()};
    if (services_read_) checkConsul(inventory_, warnings_);
  }

  std::vector<Node> parseManifests(const Layer& layer) {
    std::vector<Node> manifests;
    for (const std::string& name : list(layer.path("services"))) {
      const std::string file = layer.path("services/" + name);
      if (!isDocument(name))
        warnings_.add({file, 0, 0}, "not read: its extension is not .yaml, .yml or .json",
                      "rename or remove it");
      else if (auto node = parseDocument(file, read(layer, "services/" + name)))
        manifests.push_back(std::move(*node));
    }
    for (const std::string& folder : files_.listFolders(layer.path("services")))
      if (const auto file = findDocument(layer.path("services/" + folder), kMaxFolderDepth))
        warnings_.add({*file, 0, 0}, "manifests in sub-folders of services/ are ignored",
                      fmt::format("move the manifests of {} into services/", printable(folder)));
    return manifests;
  }

  // `all_known`: no manifest was lost to an error, so an unknown service really is one.
  void applyOverrides(const Node& overrides, bool all_known, std::vector<Node>& manifests) {
    if (!MapReader(overrides, "cluster:overrides", problems_).ok()) return;
    std::vector<std::string> names;
    for (const Node& manifest : manifests) names.push_back(serviceNameIn(manifest));
    for (const Node::Member& member : overrides.members()) {
      const auto& [service, where, keys] = member;
      if (!isTurnedOff(member) &&
          !MapReader(keys, "cluster:overrides." + printable(service), problems_).ok())
        continue;
      const auto found = std::ranges::find_if(manifests, [&](const Node& manifest) {
        return serviceNameIn(manifest) == member.key || overridesOfProcess(manifest, member);
      });
      if (const Node* name = keys.find("service")) {
        problems_.add(name->where(), "overrides: a service cannot be renamed", "remove this key");
      } else if (found != manifests.end()) {
        if (const auto of_process = overridesOfProcess(*found, member))
          *found = mergeManifest(*found, *of_process);
        else if (isTurnedOff(member))
          manifests.erase(found);
        else
          *found = mergeManifest(*found, keys);
      } else if (all_known) {
        problems_.add(where,
                      fmt::format("overrides: there is no service \"{}\"", printable(service)),
                      spellingHint(service, names, "add its manifest to services/"));
      }
    }
  }

  // The first file in or below `dir` that looks like a manifest.
  std::optional<std::string> findDocument(const std::string& dir, int depth) const {
    for (const std::string& name : files_.list(dir).value_or(std::vector<std::string>()))
      if (isDocument(name)) return dir + "/" + name;
    if (depth == 1) return std::nullopt;
    for (const std::string& folder : files_.listFolders(dir))
      if (auto file = findDocument(dir + "/" + folder, depth - 1)) return file;
    return std::nullopt;
  }

  // Empty if it was not added.
  ServiceName addService(const Node& node) {
    auto manifest = readOwnManifest(node);
    if (!manifest || !isNameFree(node, manifest->service)) return {};
    const ServiceName name = manifest->service;
    if (manifest->backup && inventory_.backups) manifest->backup->repository = *inventory_.backups;
    return inventory_.services.emplace(name, std::move(*manifest)).first->first;
  }

  void addApplication(const Node& node) {
    Application application{{}, withoutKeys(node, {"build"})};
    for (const Node& process : expandProcesses(node, problems_))
      if (const ServiceName name = addService(process); !name.empty())
        application.processes.push_back(name);
    if (const ServiceName name(serviceNameIn(node));
        !application.processes.empty() && isNameFree(node, name))
      inventory_.applications.emplace(name, std::move(application));
  }

  bool isNameFree(const Node& node, const ServiceName& name) {
    if (!inventory_.hasService(name)) return true;
    const Manifest* other = inventory_.findService(inventory_.processesOf(name).front());
    problems_.add(node.find("service")->where(),
                  fmt::format("service {} is in {} already", name, other->where.file),
                  "rename or remove one");
    return false;
  }

  // A template of a nearer directory hides that of a base.
  void loadTemplates(const Layer& layer) {
    for (const std::string& name : list(layer.path("templates"))) {
      if (inventory_.templates.contains(name)) continue;
      const std::string file = layer.path("templates/" + name);
      auto text = read(layer, "templates/" + name);
      if (!text) {
        addReadError(file, text.error());
        continue;
      }
      if (const auto bad = findBadByte(*text))
        problems_.add({file, bad->line, bad->column},
                      fmt::format("byte 0x{:02X} {}", bad->byte,
                                  bad->control ? "is a control character" : "is not UTF-8"),
                      bad->control ? "take it out" : "save the file as UTF-8");
      inventory_.templates[name] = Template{name, std::move(*text), {file, 0, 0}};
    }
  }

  const FileSource& files_;
  std::vector<Layer> layers_;  // nearest first
  std::map<std::string, std::string> digests_;
  Inventory inventory_;
  Problems problems_;
  Problems warnings_;
  size_t duplicate_cluster_files_ = 0;  // problems that leave the cluster readable
  bool layers_complete_ = false;
  bool cluster_read_ = false;  // without a problem
  bool services_read_ = false;
};

}  // namespace

LoadedInventory loadInventory(const FileSource& files, const std::string& dir) {
  // "inventory/" is the same inventory as "inventory", with the same digest.
  const std::string root = dir.substr(0, std::max<size_t>(dir.find_last_not_of('/') + 1, 1));
  return Loader(files, root).load();
}

Result<Inventory> loadInventoryOrError(const FileSource& files, const std::string& dir,
                                       std::vector<Problem>* warnings) {
  LoadedInventory loaded = loadInventory(files, dir);
  if (warnings != nullptr) *warnings = loaded.warnings;
  if (!loaded.ok()) return fail(toError(loaded.problems));
  return std::move(*loaded.inventory);
}

}  // namespace cctl
