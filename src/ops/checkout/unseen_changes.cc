#include "ops/checkout/unseen_changes.h"

#include <algorithm>
#include <chrono>
#include <iterator>
#include <mutex>
#include <vector>

#include "model/parse/flatten.h"
#include "model/parse/merge.h"
#include "ops/checkout/git.h"
#include "ops/checkout/inventory_commit.h"
#include "ops/checkout/outdated.h"
#include "ops/checkout/past_inventories.h"

namespace cctl::ops {
namespace {

struct CommittedVersion {
  std::string digest;
  WallTime at;
};

// The versions of a file in the checkout's latest commits, newest first. Empty if git cannot tell.
std::vector<CommittedVersion> committedVersionsOf(Operation& operation, const DigestKey& key,
                                                  const std::string& name) {
  const Inventory& inventory = operation.inventory();
  CheckoutState& state = *operation.checkout;
  const std::lock_guard lock(state.mutex);
  if (!state.logs.contains(name))
    state.logs[name] = gitLogOf(inventory, name.substr(kInventoryFolder.size()), operation.cancel);
  std::vector<CommittedVersion> versions;
  for (const GitCommit& commit : state.logs.at(name)) {
    if (!state.past.contains(commit.id))
      state.past[commit.id] = loadPastInventory(inventory, commit.id, operation.cancel)
                                  .transform(filesOfCheckout)
                                  .value_or(CheckoutFiles());
    if (const CheckoutFiles& files = state.past.at(commit.id); !files.empty())
      versions.push_back(
          {files.contains(name) ? keyedDigest(key.secret, name, files.at(name)) : "", commit.at});
  }
  return versions;
}

// Whether git shows the checkout's version, then the cluster's, and then a return. That needs no
// recorded commit, which a squashed merge loses. A return from before the cluster's change does
// not count, because a colleague has made that change again.
bool isProvenRevert(Operation& operation, const DigestKey& key, const std::string& name,
                    const ContentHistory& known, const std::string& own) {
  const auto changed = std::chrono::floor<std::chrono::seconds>(known.at);
  if (!name.starts_with(kInventoryFolder)) return false;
  const Result<GitCommit>& head = inventoryCommit(operation);
  if (!head || (!head->uncommitted && head->at < changed)) return false;
  const std::vector<CommittedVersion> versions = committedVersionsOf(operation, key, name);
  const auto undone = std::ranges::find(versions, known.digest, &CommittedVersion::digest);
  return std::ranges::count(undone, versions.end(), own, &CommittedVersion::digest) > 0 &&
         (undone == versions.begin() || std::prev(undone)->at >= changed);
}

bool isAccepted(Operation& operation, const std::string& name, const ContentHistory& known) {
  const std::lock_guard lock(operation.checkout->mutex);
  const auto base = operation.checkout->based_on.find(name);
  return base != operation.checkout->based_on.end() && base->second == known.digest;
}

// Whether the checkout's edit of a file is based on another version than the one that a colleague
// has applied. It compares contents, because a squashed merge brings a version without its commit.
// People on one machine may share a checkout.
bool hasDiverged(Operation& operation, const DigestKey& key, const std::string& name,
                 const ContentHistory& known) {
  const std::string person = known.by.substr(0, known.by.find(" ("));
  if (known.digest.empty() ||
      (known.commit.empty() && person.ends_with("@" + operation.identity.machine)) ||
      !inventoryCommit(operation) || inventoryCommit(operation)->id == known.commit)
    return false;
  const std::vector<CommittedVersion> versions = committedVersionsOf(operation, key, name);
  return !versions.empty() &&
         std::ranges::count(versions, known.digest, &CommittedVersion::digest) == 0;
}

bool isBehindChange(Operation& operation, const ContentHistory& known) {
  if (known.commit.empty()) return false;
  const Result<GitCommit>& own = inventoryCommit(operation);
  if (!own || own->id == known.commit) return false;
  CheckoutState& state = *operation.checkout;
  const std::lock_guard lock(state.mutex);
  const auto [answer, is_new] = state.is_behind.try_emplace(known.commit);
  if (is_new) answer->second = gitIsBehind(operation.inventory(), known.commit, operation.cancel);
  return answer->second;
}

// Whether a secret comes only from environment variables. Such a secret is the same in all jobs of
// a pipeline, whereas each runner has its own files and programs.
bool isFromEnvironment(const SecretSource& source) {
  return source.kind == SecretSource::Kind::kEntry
             ? std::ranges::all_of(source.collections, isFromEnvironment)
             : source.kind == SecretSource::Kind::kEnv;
}

// Who has made the change. The result refers to both arguments.
CheckoutFacts factsOfAuthor(Operation& operation, const ContentHistory& known) {
  return {.is_same_operator = known.isByPerson(operation.identity),
          .is_same_pipeline = known.isByPipeline(operation.identity),
          .is_behind = [&operation, &known] { return isBehindChange(operation, known); }};
}

CheckoutVerdict judgeContent(Operation& operation, const DigestKey& key, const std::string& name,
                             const ContentHistory& known, const std::string& digest) {
  const bool is_new = isNewContent(known, digest);
  if (digest == known.digest || (is_new && digest.empty())) return CheckoutVerdict::kApplies;
  CheckoutFacts facts = factsOfAuthor(operation, known);
  if (!name.starts_with(kInventoryFolder)) facts.part = CheckoutPart::kStoredSecret;
  facts.content = is_new ? ContentAge::kNew : ContentAge::kReplaced;
  facts.has_change = [&] {
    return hasSeenChange(operation, name, known) ||
           (!is_new && isProvenRevert(operation, key, name, known, digest));
  };
  facts.edits_other_base = [&] { return hasDiverged(operation, key, name, known); };
  if (isAccepted(operation, name, known)) facts.keys = ChangedKeys::kKept;
  return judgeCheckout(facts);
}

}  // namespace

Node::Map sharedSettings(const Inventory& inventory) {
  return withoutKeys(inventory.source, {"ssh", "releases"}).members();
}

CheckoutFiles filesOfCheckout(const Inventory& inventory) {
  CheckoutFiles files;
  for (auto& [path, text] : flattenInventory(inventory))
    files[std::string(kInventoryFolder) + path] = std::move(text);
  files[kClusterFile] = writeYaml(Node(inventory.source.where(), sharedSettings(inventory)));
  return files;
}

bool hasSeenChange(Operation& operation, const std::string& name, const ContentHistory& known) {
  if (known.commit.empty() || !name.starts_with(kInventoryFolder)) return false;
  const Result<GitCommit>& own = inventoryCommit(operation);
  if (!own || own->id == known.commit) return own && own->uncommitted;
  CheckoutState& state = *operation.checkout;
  const std::lock_guard lock(state.mutex);
  const auto [answer, is_new] = state.ancestors.try_emplace(known.commit);
  if (is_new) answer->second = gitContains(operation.inventory(), known.commit, operation.cancel);
  return answer->second;
}

bool mayUndo(Operation& operation, const ContentHistory& known) {
  return ownsChange(factsOfAuthor(operation, known));
}

bool mayRestoreSecret(Operation& operation, const SecretSource* source,
                      const ContentHistory& known) {
  CheckoutFacts facts = factsOfAuthor(operation, known);
  facts.part = source != nullptr && isFromEnvironment(*source) ? CheckoutPart::kShellSecret
                                                               : CheckoutPart::kStoredSecret;
  facts.content = ContentAge::kReplaced;
  return judgeCheckout(facts) != CheckoutVerdict::kOutdated;
}

bool isNewContent(const ContentHistory& known, const std::string& digest) {
  return known.digest != digest && std::ranges::count(known.earlier, digest) == 0;
}

ContentHistories findUnseenChanges(Operation& operation, const DigestKey& key,
                                   const ContentMemory& memory, const ContentDigests& digests) {
  ContentHistories found;
  for (const auto& [name, digest] : digests)
    if (const auto known = memory.entries.find(name);
        known != memory.entries.end() &&
        judgeContent(operation, key, name, known->second, digest) != CheckoutVerdict::kApplies)
      found.insert(*known);
  return found;
}

}  // namespace cctl::ops
