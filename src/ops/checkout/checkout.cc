#include "ops/checkout/checkout.h"

#include <algorithm>
#include <filesystem>

#include "base/digest.h"
#include "model/config/pinned_inputs.h"
#include "model/config/spec.h"
#include "model/render/render.h"
#include "model/render/secret_uses.h"
#include "ops/checkout/digest_keys.h"
#include "ops/checkout/git.h"
#include "ops/checkout/inventory_commit.h"
#include "ops/checkout/parsed_once.h"
#include "ops/state/superseded.h"
#include "ops/state/template_history.h"

namespace cctl::ops {
namespace {

bool hasCheckout(const Operation& operation) { return operation.secrets.runs_sources; }

// The names of the services' files. That includes a manifest under a process's own name, which it
// may have had before it joined an application.
std::set<std::string> filesOfServices(const Inventory& inventory,
                                      const std::set<ServiceName>& services) {
  std::set<std::string> names;
  for (const ServiceName& service : services) {
    const ServiceName application = inventory.applicationOf(service);
    names.insert(manifestFileOf(application));
    for (const ServiceName& process : inventory.processesOf(application))
      names.insert(manifestFileOf(process));
    for (const std::string& file : templatesOf(inventory, application))
      names.insert("inventory/templates/" + file);
  }
  return names;
}

std::string cleanCommit(Operation& operation) {
  const Result<GitCommit>& own = inventoryCommit(operation);
  return own && !own->uncommitted ? own->id : "";
}

// The digests of the checkout's files. A missing manifest or template gets one too, so that its
// removal counts as a change.
ContentDigests digestsOf(const CheckoutFiles& contents, const DigestKey& key,
                         const ContentMemory& memory) {
  ContentDigests digests;
  for (const auto& [name, known] : memory.entries)
    if (isServiceFile(name)) digests[name] = "";
  for (const auto& [name, content] : contents)
    digests[name] = keyedDigest(key.secret, name, content);
  return digests;
}

TemplateDigests digestsOfTemplates(const Inventory& inventory, const ContentDigests& digests) {
  TemplateDigests templates;
  for (const auto& [service, manifest] : inventory.asWritten().services)
    for (const std::string& file : templatesOf(inventory, service))
      if (const auto found = digests.find("inventory/templates/" + file); found != digests.end())
        templates[inventory.applicationOf(service)].insert(*found);
  return templates;
}

using ApplicationFilter = std::function<bool(const ServiceName&, const std::string& file)>;

// The files whose recorded change the checkout lacks. A template is compared with the copy of each
// application that `counts` selects.
ContentHistories findUnseenFiles(Operation& operation, const DigestKey& key,
                                 const ContentMemory& memory, ContentDigests digests,
                                 const ApplicationFilter& counts) {
  ContentHistories found;
  for (const auto& [application, templates] : digestsOfTemplates(operation.inventory(), digests)) {
    ContentMemory own;
    for (const auto& [file, digest] : templates) {
      digests.erase(file);
      if (counts(application, file))
        own.entries[file] = historyOfTemplate(memory, application, file);
    }
    found.merge(findUnseenChanges(operation, key, own, templates));
  }
  found.merge(findUnseenChanges(operation, key, memory, digests));
  return found;
}

// Removes from `outdated` each template whose content some application still runs with.
void eraseTemplatesInUse(const Inventory& inventory, const ContentMemory& memory,
                         const ContentDigests& digests, ContentHistories& outdated) {
  for (const auto& [application, templates] : digestsOfTemplates(inventory, digests))
    for (const auto& [file, digest] : templates)
      if (historyOfTemplate(memory, application, file).digest == digest) outdated.erase(file);
}

// Templates do not count, because each application has its own copy.
Result<ContentHistories> findOutdated(Operation& operation, const ServiceName& owner,
                                      const CheckoutFiles& contents) {
  if (!hasCheckout(operation) || contents.empty()) return ContentHistories();
  CCTL_TRY(const ContentMemory memory, readContentMemory(operation.registers, owner));
  if (memory.key_id.empty()) return ContentHistories();
  CCTL_TRY(const DigestKey key, findDigestKey(operation, memory.key_id));
  if (key.id != memory.key_id) return ContentHistories();
  return findUnseenFiles(operation, key, memory, digestsOf(contents, key, memory),
                         [](const ServiceName&, const std::string&) { return false; });
}

// The outdated ones among cluster.yaml and the files of one service, if one is named.
Result<ContentHistories> findOutdatedOfService(Operation& operation, const ServiceName& service) {
  if (!hasCheckout(operation)) return ContentHistories();
  CCTL_TRY(const auto memory, recordedFiles(operation));
  if (memory->key_id.empty()) return ContentHistories();
  CCTL_TRY(const DigestKey key, findDigestKey(operation, memory->key_id));
  if (key.id != memory->key_id) return ContentHistories();
  const Inventory& inventory = operation.inventory();
  const auto files = ownFiles(operation);
  std::set<std::string> names;
  if (!service.empty()) names = filesOfServices(inventory, {service});
  names.insert(kClusterFile);
  ContentDigests digests;
  ContentMemory own;
  for (const std::string& name : names) {
    const auto file = files->find(name);
    const bool is_template = file != files->end() && name.starts_with("inventory/templates/");
    if (is_template)
      own.entries[name] = historyOfTemplate(*memory, inventory.applicationOf(service), name);
    else if (memory->entries.contains(name))
      own.entries[name] = memory->entries.at(name);
    digests[name] = file == files->end() ? "" : keyedDigest(key.secret, name, file->second);
  }
  return findUnseenChanges(operation, key, own, digests);
}

// Whether one of the files has content that the cluster has never recorded. False if the cluster
// cannot tell.
bool hasNewContent(Operation& operation, const ServiceName& owner, const CheckoutFiles& contents) {
  if (!hasCheckout(operation)) return false;
  Result<ContentMemory> memory = readContentMemory(operation.registers, owner);
  if (!memory || memory->key_id.empty()) return false;
  const Result<DigestKey> key = findDigestKey(operation, memory->key_id);
  return key && key->id == memory->key_id &&
         std::ranges::any_of(digestsOf(contents, *key, {}), [&](const auto& one) {
           return isNewContent(memory->entries[one.first], one.second);
         });
}

// `select` removes the digests that do not take effect. Every change stores the key again, so that
// a new member of the registry gets it.
Result<void> recordContents(
    Operation& operation, const ServiceName& owner, const CheckoutFiles& contents,
    const std::function<void(const DigestKey&, const ContentMemory&, ContentDigests&)>& select) {
  return updateContentMemory(
      operation.registers, owner, [&](ContentMemory& memory) -> Result<void> {
        CCTL_TRY(const DigestKey key, findDigestKey(operation, memory.key_id));
        const ContentMemory before = key.id == memory.key_id ? memory : ContentMemory{key.id};
        ContentDigests digests = digestsOf(contents, key, before);
        const TemplateDigests templates = digestsOfTemplates(operation.inventory(), digests);
        select(key, before, digests);
        const WallTime now = operation.runtime().wall();
        const auto commit = [&] { return owner.empty() ? cleanCommit(operation) : ""; };
        ContentMemory next = before;
        rememberContents(next, digests, operation.identity, now, commit);
        rememberTemplates(before, next, templates, digests, operation.identity, now, commit);
        if (next != memory && (storeDigestKey(operation, key) || key.id == memory.key_id))
          memory = std::move(next);
        return {};
      });
}

// The record also has a digest for each key of cluster.yaml, only to name those that change.
constexpr std::string_view kSettingPrefix = "setting/";

std::vector<std::string> addSettingDigests(const Inventory& inventory, const DigestKey& key,
                                           const ContentMemory& memory, ContentDigests& digests) {
  ContentDigests settings;
  for (const auto& [name, known] : memory.entries)
    if (name.starts_with(kSettingPrefix)) settings[name] = "";
  const bool is_first = settings.empty();
  for (const Node::Member& one : sharedSettings(inventory))
    settings[std::string(kSettingPrefix) + one.key] =
        keyedDigest(key.secret, one.key, one.value.canonical());
  std::vector<std::string> changed;
  for (const auto& [name, digest] : settings)
    if (!is_first && (!memory.entries.contains(name) || memory.entries.at(name).digest != digest))
      changed.push_back(name.substr(kSettingPrefix.size()));
  digests.merge(settings);
  return changed;
}

// The record also has a digest of each manifest with its templates, and one of its variables. A CI
// job can compare its own with those, and need not send the files.
std::string variablesEntryOf(const ServiceName& name) { return "vars/" + name.str(); }

Result<bool> wasRecorded(Operation& operation, const std::string& entry, const ServiceName& name,
                         const std::string& digest) {
  CCTL_TRY(const auto memory, recordedFiles(operation));
  CCTL_TRY(const DigestKey key, findDigestKey(operation, memory->key_id));
  const ContentHistory known = memory->entry(entry);
  const std::string keyed = keyedDigest(key.secret, name.str(), digest);
  return known.digest == keyed || std::ranges::count(known.earlier, keyed) > 0;
}

void addSpecDigests(const Inventory& inventory, const DigestKey& key, ContentDigests& digests) {
  std::set<ServiceName> sent;
  for (const auto& [service, manifest] : inventory.asWritten().services)
    if (digests.contains(manifestFileOf(inventory.applicationOf(service))))
      sent.insert({service, inventory.applicationOf(service)});
  for (const ServiceName& name : sent) {
    digests[specEntryOf(name)] =
        keyedDigest(key.secret, name.str(), manifestDigest(inventory, name));
    if (const std::string used = variablesDigest(inventory, name);
        !used.empty() && digests.contains(kClusterFile))
      digests[variablesEntryOf(name)] = keyedDigest(key.secret, name.str(), used);
  }
}

// Whether cluster.yaml differs from the recorded one in a key that this service takes values from.
Result<bool> differsInSharedInputs(Operation& operation, const Manifest& manifest) {
  const Inventory& inventory = operation.inventory();
  std::set<std::string> inputs;
  if (!usedVariables(inventory, manifest).empty()) inputs = {"vars", "groups", "hosts"};
  if (!manifest.place.group.empty()) inputs.insert({"groups", "hosts"});
  if (manifest.backup) inputs.insert("backups");
  if (inventory.isIngress(manifest.service)) inputs.insert("ingress");
  if (inventory.isConsulAgent(manifest.service)) inputs.insert({"consul", "groups", "hosts"});
  CCTL_TRY(const auto memory, recordedFiles(operation));
  CCTL_TRY(const DigestKey key, findDigestKey(operation, memory->key_id));
  ContentDigests unused;
  return std::ranges::any_of(addSettingDigests(inventory, key, *memory, unused),
                             [&](const std::string& name) { return inputs.contains(name); });
}

std::string changeText(const std::string& name, const ContentHistory& known) {
  return fmt::format("the change of {} by {} at {}", name.substr(name.find('/') + 1), known.by,
                     formatTime(known.at));
}

std::string howToGetChange(Operation& operation, const ContentHistory& known) {
  if (!inventoryCommit(operation))
    return "this inventory is not in git, so copy their version of the file";
  if (gitIsShallow(operation.inventory(), operation.cancel))
    return "update your checkout, or for a revert, run 'git fetch --unshallow'";
  if (known.commit.empty())
    return "it was applied without a commit, so have it committed, and update your checkout";
  return fmt::format("update your checkout, or merge commit {:.12} if that is on another branch",
                     known.commit);
}

void warnOfUndone(const Operation& operation, const std::string& name,
                  const ContentHistory& known) {
  operation.warnOnce("", "applying this checkout undoes " + changeText(name, known));
}

void warnOfOutdated(Operation& operation, const ContentHistories& kept) {
  if (kept.empty() || !operation.reported->isNew("outdated checkout")) return;
  const auto& [name, known] = *kept.begin();
  operation.events.warning(
      "", fmt::format("this checkout lacks {}{}, which the cluster keeps; update your checkout{}",
                      changeText(name, known),
                      kept.size() > 1 ? fmt::format(", and {} more", kept.size() - 1) : "",
                      mayUndo(operation, known) ? ", or undo that with 'clusterctl sync'" : ""));
}

// Whether a command with this use brings back the checkout's earlier version of the file.
bool restores(Operation& operation, CheckoutUse use, const ContentHistory& known) {
  return use == CheckoutUse::kForce || (use == CheckoutUse::kRestore && mayUndo(operation, known));
}

}  // namespace

bool isServiceFile(const std::string& name) {
  return name.starts_with(kInventoryFolder) && name != kClusterFile;
}

std::string manifestFileOf(const ServiceName& application) {
  return fmt::format("inventory/services/{}.yaml", application);
}

FileFilter sentFiles(const Inventory& inventory, const Sent& sent) {
  const std::set<ServiceName> failed = sent.all_except.value_or(std::set<ServiceName>());
  std::set<std::string> own = filesOfServices(inventory, sent.services);
  for (const ServiceName& service : failed)
    own.erase(manifestFileOf(inventory.applicationOf(service)));
  return [own, withheld = filesOfServices(inventory, failed),
          sends_all = sent.all_except.has_value()](const std::string& name) {
    return own.contains(name) || (sends_all && !withheld.contains(name));
  };
}

void prefetchDigestKey(Operation& operation) {
  if (!hasCheckout(operation)) return;
  if (const auto memory = recordedFiles(operation))
    (void)findDigestKey(operation, (*memory)->key_id);
}

Result<void> warnOfUndoing(Operation& operation, const ServiceName& service,
                           const SecretValues& secrets, CheckoutUse use) {
  if (!hasCheckout(operation)) return {};
  const Inventory& inventory = operation.inventory();
  const std::set<std::string> own = filesOfServices(inventory, {service});
  CCTL_TRY(const ContentHistories files, findOutdatedOfService(operation, service));
  for (const auto& [name, known] : files) {
    const Manifest* manifest = inventory.findService(service);
    if (own.contains(name) || (name == kClusterFile && restores(operation, use, known)))
      warnOfUndone(operation, name, known);
    else if (name == kClusterFile && manifest != nullptr &&
             (inventory.isGenerated(service) || !usedVariables(inventory, *manifest).empty()))
      operation.warnOnce(service.str(),
                         "takes values from this checkout, without " + changeText(name, known));
  }
  CCTL_TRY(const ContentHistories values, findOutdated(operation, service, secrets));
  for (const auto& [name, known] : values)
    warnOfUndone(operation, fmt::format("secret {} of {}", name, service), known);
  return {};
}

Result<void> checkNotOutdated(Operation& operation, const FileFilter& counts) {
  for (const auto& [name, known] :
       findOutdated(operation, {}, filesOfCheckout(operation.inventory()))
           .value_or(ContentHistories()))
    if (counts(name) && !mayUndo(operation, known))
      return fail(Code::kStalePlan, "nothing was changed: this checkout lacks {}; {}",
                  changeText(name, known), howToGetChange(operation, known));
  return {};
}

bool checkoutApplies(Operation& operation, CheckoutUse use) {
  if (use == CheckoutUse::kNone || operation.inventory().is_partial) return false;
  if (const Result<void> committed = checkCommitted(operation); !committed) {
    operation.warnOnce(
        "", "the cluster keeps its settings and variables: " + committed.error().message);
    return false;
  }
  if (!hasCheckout(operation) || use == CheckoutUse::kForce) return true;
  const Result<ContentHistories> outdated = findOutdatedOfService(operation, {});
  if (!outdated) {
    operation.warnOnce("", "cluster.yaml was not applied, because it may be outdated: " +
                               outdated.error().message);
    return false;
  }
  const auto file = outdated->find(kClusterFile);
  if (file == outdated->end() || restores(operation, use, file->second)) return true;
  warnOfOutdated(operation, {*file});
  return false;
}

bool isLocalFileOutdated(Operation& operation, const std::string& name,
                         const std::string& content) {
  const Result<ContentHistories> outdated = findOutdated(operation, {}, {{name, content}});
  if (!outdated || !outdated->contains(name)) return false;
  const std::string& commit = outdated->at(name).commit;
  return commit.empty() || !gitContains(operation.inventory(), commit, operation.cancel);
}

Result<bool> hasRecordedSettings(Operation& operation) {
  CCTL_TRY(const ContentMemory memory, readContentMemory(operation.registers, {}));
  if (!memory.entries.contains(kClusterFile)) return false;
  CCTL_TRY(const DigestKey key, findDigestKey(operation, memory.key_id));
  return memory.entries.at(kClusterFile).digest ==
         keyedDigest(key.secret, kClusterFile,
                     filesOfCheckout(operation.inventory()).at(kClusterFile));
}

Result<std::set<std::string>> recordCheckout(Operation& operation, const Sent& sent,
                                             const CheckoutFiles* for_masters) {
  CheckoutFiles files = filesOfCheckout(operation.inventory());
  if (for_masters != nullptr) files.insert(for_masters->begin(), for_masters->end());
  // Without masters, an edit of a service takes effect only with its rollout.
  const FileFilter is_deployed = sentFiles(operation.inventory(), {.services = sent.services});
  const FileFilter is_sent =
      for_masters != nullptr ? sentFiles(operation.inventory(), sent) : is_deployed;
  ContentHistories outdated;
  ContentHistories kept;
  ContentHistories lacked;
  std::vector<std::string> changed;
  const auto select = [&](const DigestKey& key, const ContentMemory& memory,
                          ContentDigests& digests) {
    const auto is_newer = [&](const std::string& name) {
      return outdated.contains(name) && !restores(operation, sent.settings, outdated.at(name));
    };
    const auto stays = [&](const auto& one) {
      if (isServiceFile(one.first))
        return !is_sent(one.first) || (!is_deployed(one.first) && is_newer(one.first));
      return sent.settings == CheckoutUse::kNone || is_newer(kClusterFile) || is_newer(one.first);
    };
    if (for_masters == nullptr)
      std::erase_if(digests,
                    [&](const auto& one) { return isServiceFile(one.first) && stays(one); });
    // Sending a template changes only the copies of the applications that are sent.
    const auto counts = [&](const ServiceName& application, const std::string& file) {
      return is_sent(manifestFileOf(application)) || !is_sent(file);
    };
    kept = outdated = findUnseenFiles(operation, key, memory, digests, counts);
    std::erase_if(kept, std::not_fn(stays));
    lacked = kept;
    eraseTemplatesInUse(operation.inventory(), memory, digests, lacked);
    std::erase_if(digests, stays);
    addSpecDigests(operation.inventory(), key, digests);
    changed = digests.contains(kClusterFile)
                  ? addSettingDigests(operation.inventory(), key, memory, digests)
                  : std::vector<std::string>();
  };
  CCTL_CHECK(recordContents(operation, {}, files, select));
  if (!changed.empty())
    operation.events.step("cluster.yaml",
                          fmt::format("changed settings: {}", fmt::join(changed, ", ")));
  std::set<std::string> names;
  for (const auto& [name, known] : outdated)
    if (kept.contains(name))
      names.insert(name);
    else
      warnOfUndone(operation, name, known);
  if (sent.settings != CheckoutUse::kNone) warnOfOutdated(operation, lacked);
  return names;
}

Result<void> recordJobFiles(Operation& operation, const Inventory& inventory,
                            const ServiceName& application) {
  const std::set<std::string> own = filesOfServices(inventory, {application});
  const auto select = [&](const DigestKey& key, const ContentMemory&, ContentDigests& digests) {
    std::erase_if(digests, [&](const auto& one) { return !own.contains(one.first); });
    addSpecDigests(inventory, key, digests);
  };
  return recordContents(operation, {}, filesOfCheckout(inventory), select);
}

Result<JobFiles> compareWithLastJob(Operation& operation, const Inventory& inventory,
                                    const ServiceName& application) {
  CCTL_TRY(const auto memory, recordedFiles(operation));
  const ContentHistory known = memory->entry(specEntryOf(application));
  if (!known.by.starts_with("token:")) return JobFiles::kUnrelated;
  CCTL_TRY(const DigestKey key, findDigestKey(operation, memory->key_id));
  const std::string own =
      keyedDigest(key.secret, application.str(), manifestDigest(inventory, application));
  if (isNewContent(known, own)) return JobFiles::kUnrelated;
  return own == known.digest ? JobFiles::kSame : JobFiles::kReplaced;
}

Result<void> recordSecrets(Operation& operation, const ServiceName& service,
                           const SecretValues& secrets) {
  if (!hasCheckout(operation) || secrets.empty()) return {};
  return recordContents(operation, service, secrets, [](const auto&...) {});
}

Result<void> checkSecretsCurrent(Operation& operation, const ServiceName& service,
                                 const SecretValues& secrets) {
  CCTL_TRY(const ContentHistories outdated, findOutdated(operation, service, secrets));
  if (outdated.empty()) return {};
  const auto& [name, known] = *outdated.begin();
  return fail(Code::kRefused,
              "{0}: no reachable host keeps its secrets, and this checkout lacks {1}; update your "
              "checkout",
              service, changeText("secret " + name, known));
}

Result<std::string> sendingMark(Operation& operation, const ServiceName& application) {
  const auto read = recordedFiles(operation);
  if (!read && read.error().code != Code::kCorrupt) return fail(read.error());
  const ContentHistory file = read ? (*read)->entry(manifestFileOf(application)) : ContentHistory();
  const ContentHistory spec = read ? (*read)->entry(specEntryOf(application)) : ContentHistory();
  // Builds before this record stored only the file. So the spec's first record does not change the
  // mark.
  return sha256Hex(fmt::format("{} {} {}", file.digest, formatTime(file.at),
                               spec.earlier.size() > 1 ? formatTime(spec.at) : ""))
      .substr(0, 16);
}

Result<bool> wasManifestSent(Operation& operation, const ServiceName& name,
                             const std::string& digest) {
  return wasRecorded(operation, specEntryOf(name), name, digest);
}

std::string variablesDigest(const Inventory& inventory, const ServiceName& name) {
  std::string all;
  for (const ServiceName& process : inventory.processesOf(name))
    for (const auto& [hosts, facts, hidden] :
         usedVariables(inventory, inventory.services.at(process)))
      if (hidden.empty()) all += facts;
  return all.empty() ? "" : sha256Hex(all);
}

Result<bool> wereVariablesSent(Operation& operation, const ServiceName& name,
                               const std::string& digest) {
  return wasRecorded(operation, variablesEntryOf(name), name, digest);
}

Result<bool> hasMissedManifest(Operation& operation, const ServiceName& application) {
  if (operation.inventory().bundle.empty()) return false;
  CCTL_TRY(const ContentMemory memory, readContentMemory(operation.registers, {}));
  CCTL_TRY(const DigestKey key, findDigestKey(operation, memory.key_id));
  return findSuperseded(memory, digestsOf(filesOfCheckout(operation.inventory()), key, memory))
      .contains(manifestFileOf(application));
}

Result<ChangesOfOthers> findReplacedFiles(Operation& operation, const Manifest& manifest) {
  const Inventory& inventory = operation.inventory();
  std::set<std::string> used = filesOfServices(inventory, {manifest.service});
  CCTL_TRY(ContentHistories outdated, findOutdatedOfService(operation, manifest.service));
  if (outdated.contains(kClusterFile)) {
    CCTL_TRY(const bool matters, differsInSharedInputs(operation, manifest));
    if (matters) used.insert(kClusterFile);
  }
  ChangesOfOthers changes;
  for (const auto& [name, known] : outdated)
    if (used.contains(name) && !mayUndo(operation, known))
      changes[name] =
          fmt::format("{}; {}", changeText(name, known), howToGetChange(operation, known));
  return changes;
}

Result<std::optional<UnprovenEdit>> findUnprovenEdit(Operation& operation,
                                                     const std::string& file) {
  if (!hasCheckout(operation)) return std::nullopt;
  CCTL_TRY(const auto memory, recordedFiles(operation));
  const ContentHistory known = memory->entry(file);
  const auto files = ownFiles(operation);
  if (known.digest.empty() || !files->contains(file)) return std::nullopt;
  CCTL_TRY(const DigestKey key, findDigestKey(operation, memory->key_id));
  if (key.id != memory->key_id ||
      !isNewContent(known, keyedDigest(key.secret, file, files->at(file))) ||
      mayUndo(operation, known) || hasSeenChange(operation, file, known))
    return std::nullopt;
  return UnprovenEdit{
      known.digest, changeText(file, known), howToGetChange(operation, known),
      inventoryCommit(operation) && !gitIsShallow(operation.inventory(), operation.cancel)};
}

void acceptEdit(Operation& operation, const std::string& file, const UnprovenEdit& edit) {
  const std::lock_guard lock(operation.checkout->mutex);
  operation.checkout->based_on[file] = edit.replaces;
}

bool hasNewSecrets(Operation& operation, const ServiceName& service, const SecretValues& secrets) {
  return hasNewContent(operation, service, secrets);
}

std::map<std::string, std::string> findChangedValues(Operation& operation,
                                                     const ServiceName& service, WallTime since) {
  const auto entries_of = [&](const ServiceName& owner) {
    return readContentMemory(operation.registers, owner).value_or(ContentMemory()).entries;
  };
  std::map<std::string, std::string> changes;
  const auto add = [&](const std::string& key, const std::string& name,
                       const ContentHistory& known) {
    if (known.earlier.size() > 1 && known.at > since) changes[key] = changeText(name, known);
  };
  for (const auto& [name, known] : entries_of(service))
    add("secret." + name, "secret " + name, known);
  add("vars", "`vars` in cluster.yaml", entries_of({})[variablesEntryOf(service)]);
  return changes;
}

Result<ChangesOfOthers> findReplacedSecrets(Operation& operation, const ServiceName& service,
                                            const SecretValues& secrets) {
  CCTL_TRY(const ContentHistories outdated, findOutdated(operation, service, secrets));
  const Manifest* manifest = operation.inventory().findService(service);
  ChangesOfOthers changes;
  if (outdated.empty() || manifest == nullptr) return changes;
  const SecretSources sources = neededSecrets(operation.inventory(), *manifest);
  for (const auto& [name, known] : outdated)
    if (!mayRestoreSecret(operation, sources.contains(name) ? &sources.at(name) : nullptr, known))
      changes[name] = changeText(name, known);
  return changes;
}

// Another job of the same pipeline counts as a colleague here, because it may have deployed a
// branch.
Result<std::string> findUnsharedManifest(Operation& operation, const ServiceName& service) {
  if (!hasCheckout(operation)) return "";
  const Inventory& inventory = operation.inventory();
  const bool has_history = inventoryCommit(operation) && !gitIsShallow(inventory, operation.cancel);
  CCTL_TRY(const auto memory, recordedFiles(operation));
  for (const auto& [file, known] : memory->entries) {
    const ServiceName owner(std::filesystem::path(file).stem().string());
    if (file != manifestFileOf(owner) || known.digest.empty() || inventory.hasService(owner) ||
        !(service.str() + "-").starts_with(owner.str() + "-"))
      continue;
    const bool is_own = mayUndo(operation, known);
    if (has_history
            ? !(is_own && known.isByPerson(operation.identity)) &&
                  gitHasNeverHad(inventory, file.substr(file.find('/') + 1), operation.cancel)
            : !is_own)
      return changeText(file, known);
  }
  return "";
}

}  // namespace cctl::ops
