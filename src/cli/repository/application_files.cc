#include "cli/repository/application_files.h"

#include <algorithm>

#include "base/file.h"
#include "cli/repository/work_tree.h"
#include "cli/terminal/escape.h"
#include "model/core/address_host.h"
#include "model/parse/disk_files.h"
#include "model/parse/load.h"
#include "model/place/placement.h"

namespace cctl::cli {
namespace {

constexpr char kInvalidInventory[] = "nothing was written, because the inventory would be invalid";

// The disk as it would be with more files in `dir`.
class DiskWithFiles final : public FileSource {
 public:
  DiskWithFiles(const std::string& dir, const std::vector<InitFile>& files) {
    for (const InitFile& file : files) added_[realPathOf(dir + "/" + file.path)] = file.content;
  }

  Result<std::string> read(const std::string& path) const override {
    const auto found = added_.find(realPathOf(path));
    return found != added_.end() ? found->second : disk_.read(path);
  }
  Result<std::vector<std::string>> list(const std::string& dir) const override {
    std::vector<std::string> names;
    for (const auto& [path, content] : added_)
      if (realPathOf(dir) / path.filename() == path) names.push_back(path.filename());
    if (names.empty()) return disk_.list(dir);
    names.append_range(disk_.list(dir).value_or(std::vector<std::string>()));
    std::ranges::sort(names);
    return names;
  }
  std::vector<std::string> listFolders(const std::string& dir) const override {
    return disk_.listFolders(dir);
  }
  std::string simplify(const std::string& dir) const override { return disk_.simplify(dir); }

 private:
  DiskFiles disk_;
  std::map<std::filesystem::path, std::string> added_;
};

Result<Inventory> loadInitFiles(const std::vector<InitFile>& files) {
  MemoryFiles trial;
  for (const InitFile& file : files) trial.put(file.path, file.content);
  return loadInventoryOrError(trial, "inventory");
}

void addDomainNotes(const Inventory& inventory, const std::string& domain,
                    std::vector<std::string>& notes) {
  if (domain.empty()) return;
  if (isAddressHost(domain)) {
    notes.push_back(fmt::format(
        "The site uses plain HTTP, because an IP address gets no certificate. For HTTPS, replace "
        "{} with a DNS name everywhere in the manifest except in `place`{}.",
        domain,
        inventory.ingress->acme
            ? ""
            : ", and set `acme: {accept_terms: true}` under `ingress` in cluster.yaml"));
    return;
  }
  notes.push_back(fmt::format("In DNS, {} must lead to {}.", domain,
                              inventory.hosts.at(inventory.ingress->hosts.front()).address));
  if (!inventory.ingress->acme)
    notes.emplace_back(
        "The site uses plain HTTP. For HTTPS, accept the terms of Let's Encrypt: set "
        "`acme: {accept_terms: true}` under `ingress` in cluster.yaml, and run 'clusterctl "
        "apply'.");
}

void addBackingFiles(const ApplicationDraft& draft, const std::string& dir, const std::string& host,
                     bool has_backups, ApplicationFiles& made) {
  for (const BackingService& one : draft.backing) {
    const std::string name = one.nameFor(draft.options.name);
    made.files.push_back(
        {fmt::format("{}/{}.yaml", dir, name), one.manifest(draft.options.name, host)});
    made.notes.push_back(fmt::format(
        "{0} has no backup yet. {1} this to {0}.yaml:\nbackup: {2}", name,
        has_backups ? "Add" : "Set `backups` in cluster.yaml (docs/recipes/backup.md), and add",
        one.backup));
  }
}

// Each file is a manifest with the name of its service.
Result<void> checkJoinedFiles(const Inventory& inventory, const std::vector<InitFile>& files) {
  for (const InitFile& file : files)
    if (const std::string name = std::filesystem::path(file.path).stem();
        inventory.hasService(ServiceName(name)) ||
        cctl::exists(inventory.directory + "/" + file.path))
      return fail(Code::kUsage,
                  "{} has {} already; init never overwrites: choose another name with --app",
                  inventory.directory, name);
  const auto loaded =
      loadInventoryOrError(DiskWithFiles(inventory.directory, files), inventory.directory);
  if (!loaded) return fail(loaded.error().context(kInvalidInventory));
  return {};
}

Result<HostName> hostToJoin(const Inventory& inventory, const std::optional<InitHost>& given) {
  if (!given)
    return inventory.ingress ? inventory.ingress->hosts.front() : inventory.host_order.front();
  for (const auto& [name, host] : inventory.hosts)
    if (name.str() == given->address || host.address == given->address) return name;
  return fail(Code::kUsage, "{} has no host {}; add it to cluster.yaml, or omit --host",
              inventory.directory, given->address);
}

}  // namespace

Result<InitHost> parseInitHost(const std::string& text) {
  const size_t at = text.rfind('@');
  const std::string user = at == std::string::npos ? "" : text.substr(0, at);
  InitHost host{.address = text.substr(at + 1)};
  if (host.address.starts_with('[') && host.address.ends_with(']'))
    host.address = host.address.substr(1, host.address.size() - 2);
  const bool is_ipv6 = isIpAddress(host.address) && host.address.contains(':');
  host.name = is_ipv6 ? "host1" : host.address;
  std::vector<std::string> keys;
  if (is_ipv6) keys.push_back(fmt::format("address: \"{}\"", host.address));
  // A host on which root logs in may have no sudo.
  if (!user.empty())
    keys.push_back(
        fmt::format("ssh: {{user: \"{}\"{}}}", user, user == "root" ? ", become: none" : ""));
  host.settings = fmt::format("{{{}}}", fmt::join(keys, ", "));
  if (at != 0 && (user.empty() || isAlphanumericOr("_-.@", user)) &&
      loadInitFiles(initFiles(host.name, host.settings)))
    return host;
  return fail(Code::kUsage,
              "--host {}: expected a host name or an IP address, with an optional USER@ before it; "
              "set a port as `ssh.port` in cluster.yaml",
              printableLine(text));
}

Result<ApplicationFiles> filesOfNewInventory(const std::string& dir, const ApplicationDraft& draft,
                                             const InitHost& host) {
  const ApplicationOptions& options = draft.options;
  std::string cluster =
      oneHostCluster(options.name, host.name, "../.clusterctl/releases", host.settings);
  if (!options.domain.empty())
    cluster += fmt::format("ingress:\n  hosts: [{}]\n  {}acme: {{accept_terms: true}}\n", host.name,
                           options.accept_terms ? "" : "# ");
  ApplicationFiles made{.files = {{"inventory/cluster.yaml", cluster},
                                  {fmt::format("inventory/services/{}.yaml", options.name),
                                   manifestOfDraft(draft, host.name, ".")}}};
  addBackingFiles(draft, "inventory/services", host.name, false, made);
  const Result<Inventory> loaded = loadInitFiles(made.files);
  if (!loaded) return fail(loaded.error().context(kInvalidInventory));
  if (const auto files = DiskFiles().list(dir + "/inventory");
      files && !(files->empty() && DiskFiles().listFolders(dir + "/inventory").empty()))
    made.notes.emplace_back(
        "inventory/ has other files, and no release will have them. If the application needs them, "
        "move cluster.yaml and the manifest to another directory, and pass that with -i.");
  addDomainNotes(*loaded, options.domain, made.notes);
  return made;
}

Result<ApplicationFiles> filesToJoin(const Inventory& inventory, const std::string& dir,
                                     const ApplicationDraft& draft,
                                     const std::optional<InitHost>& host) {
  const ApplicationOptions& options = draft.options;
  CCTL_TRY(const HostName place, hostToJoin(inventory, host));
  if (!options.domain.empty() && !inventory.ingress)
    return fail(Code::kUsage,
                "--domain needs an ingress; add `ingress: {{hosts: [{}]}}` to {}/cluster.yaml",
                place, inventory.directory);
  const std::string context =
      realPathOf(dir).lexically_relative(realPathOf(inventory.directory + "/.."));
  ApplicationFiles made{.files = {{fmt::format("services/{}.yaml", options.name),
                                   manifestOfDraft(draft, place.str(), context)}}};
  addBackingFiles(draft, "services", place.str(), inventory.backups.has_value(), made);
  CCTL_CHECK(checkJoinedFiles(inventory, made.files));
  if (cctl::exists(dir + "/inventory/cluster.yaml") && !liesIn(inventory.directory, dir))
    made.notes.push_back(fmt::format(
        "Commands without -i still use {}/inventory. If nothing was deployed from it, copy your "
        "edits to the new manifest, and delete it.",
        dir));
  addDomainNotes(inventory, options.domain, made.notes);
  return made;
}

Result<ApplicationFiles> filesToExtend(const Inventory& inventory, const ApplicationDraft& draft) {
  const std::string& name = draft.options.name;
  std::set<HostName> hosts;
  for (const ServiceName& process : inventory.processesOf(ServiceName(name)))
    for (const HostName& host : eligibleHosts(inventory, inventory.services.at(process)))
      hosts.insert(host);
  if (hosts.size() != 1)
    return fail(Code::kUsage,
                "--with writes a service that only its own host can reach, but {} may run on {} "
                "hosts; write that manifest yourself, without `local: true`",
                name, hosts.size());
  ApplicationFiles made;
  addBackingFiles(draft, "services", hosts.begin()->str(), inventory.backups.has_value(), made);
  CCTL_CHECK(checkJoinedFiles(inventory, made.files));
  made.notes.push_back(fmt::format("The manifest of {} is unchanged. Merge these keys into it:\n{}",
                                   name, fmt::join(settingLinesOf(draft), "\n")));
  return made;
}

}  // namespace cctl::cli
