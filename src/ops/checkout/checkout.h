// Keeps an outdated checkout from undoing a colleague's change in passing.
//
// A manifest has three copies: an operator's *checkout*, the masters' bundle, and the deployed
// spec. The registry has keyed digests of the current and the earlier contents of each file. A
// content that was current once, and has been replaced since, is *superseded*.
//
// 1. Outside a rollout, the deployed spec wins (plan/targets.h).
// 2. A colleague's change is undone only by `apply --set`. An operator's own change is also undone
//    by a command that is about that file, which says so.
// 3. The checkout's git history tells an outdated file from a revert (unseen_changes.h). One
//    function decides that for files, secrets and code (outdated.h).
// 4. A master has no checkout. Its bundle wins, unless the deployed settings are newer
//    (settings_marks.h), or a CI job sends its own (job_settings.h).
//
// checkoutApplies() is asked at each use, because a colleague can supersede a file while a command
// waits. docs/team.md has the rules as users see them.
#pragma once

#include <map>
#include <set>
#include <string>

#include "model/core/secrets.h"
#include "ops/checkout/unseen_changes.h"
#include "ops/core/operation.h"

namespace cctl::ops {

// Whether it is a manifest or a template. All other files belong to cluster.yaml.
bool isServiceFile(const std::string& name);

// What a command does with cluster.yaml and the files that it names.
enum class CheckoutUse {
  kNone,
  kIfCurrent,
  kRestore,  // the command is about the whole inventory, so it may undo the operator's own change
  kForce,    // and that of a colleague
};
inline bool isAboutWholeInventory(CheckoutUse use) { return use >= CheckoutUse::kRestore; }

// The part of the operator's checkout that a command puts into effect.
struct Sent {
  CheckoutUse settings = CheckoutUse::kIfCurrent;
  std::set<ServiceName> services{};  // that run as the checkout says
  // If set, installed masters also get the files of all services except these.
  std::optional<std::set<ServiceName>> all_except{};
};
inline Sent wholeCheckout() { return {CheckoutUse::kRestore, {}, std::set<ServiceName>()}; }

std::string manifestFileOf(const ServiceName& application);
// Pure. Says by a file's name whether the command sends it. The checkout need not have that file.
using FileFilter = std::function<bool(const std::string& name)>;
FileFilter sentFiles(const Inventory& inventory, const Sent& sent);

// Fetches the key that the following functions need, for a caller that waits for hosts anyway.
void prefetchDigestKey(Operation& operation);

// Warns of each change by a colleague that this deploy or removal would undo.
[[nodiscard]] Result<void> warnOfUndoing(Operation& operation, const ServiceName& service,
                                         const SecretValues& secrets, CheckoutUse use);

// kStalePlan if one of the files that `counts` selects lacks a change that it must not undo.
[[nodiscard]] Result<void> checkNotOutdated(Operation& operation, const FileFilter& counts);
// Whether the checkout's settings and variables may take effect: it is current or restored on
// purpose, and committed if that is required. Otherwise it warns. The answer can change while a
// command waits for a lock.
bool checkoutApplies(Operation& operation, CheckoutUse use);
// Whether the cluster has replaced this content of a file that cluster.yaml names, in a commit that
// the checkout lacks. `name` is that of the bundle. False if the cluster cannot tell.
bool isLocalFileOutdated(Operation& operation, const std::string& name, const std::string& content);
// For a master: whether its cluster.yaml is the one that a command has last put into effect.
[[nodiscard]] Result<bool> hasRecordedSettings(Operation& operation);

// Records the files that take effect. `for_masters` has the local files of the bundle, and is null
// without installed masters. Returns the names of the outdated files that must not, and warns of
// them.
[[nodiscard]] Result<std::set<std::string>> recordCheckout(Operation& operation, const Sent& sent,
                                                           const CheckoutFiles* for_masters);

// In a master: records an application's files as the change of a token.
[[nodiscard]] Result<void> recordJobFiles(Operation& operation, const Inventory& inventory,
                                          const ServiceName& application);
// How the application's files in `inventory` relate to those of the last job.
enum class JobFiles {
  kUnrelated,  // they are new, or an operator has sent the latest ones
  kSame,
  kReplaced,
};
[[nodiscard]] Result<JobFiles> compareWithLastJob(Operation& operation, const Inventory& inventory,
                                                  const ServiceName& application);

[[nodiscard]] Result<void> recordSecrets(Operation& operation, const ServiceName& service,
                                         const SecretValues& secrets);
// kRefused if one of these values has been superseded.
[[nodiscard]] Result<void> checkSecretsCurrent(Operation& operation, const ServiceName& service,
                                               const SecretValues& secrets);

// A value that changes whenever a command sends the masters another manifest or template of this
// application.
[[nodiscard]] Result<std::string> sendingMark(Operation& operation, const ServiceName& application);
// Whether a command has ever sent files with this manifestDigest(), as far as the cluster
// remembers.
[[nodiscard]] Result<bool> wasManifestSent(Operation& operation, const ServiceName& name,
                                           const std::string& digest);
// A digest of the values in cluster.yaml that the service's manifest uses, apart from hidden ones.
std::string variablesDigest(const Inventory& inventory, const ServiceName& name);
[[nodiscard]] Result<bool> wereVariablesSent(Operation& operation, const ServiceName& name,
                                             const std::string& digest);
// For an installed master: whether a newer manifest was recorded, and has not reached it.
[[nodiscard]] Result<bool> hasMissedManifest(Operation& operation, const ServiceName& application);

// What other operators have changed, and this checkout or these values lack. Each text reads "the
// change of NAME by PERSON at TIME". That of a file goes on to say how to get the change.
using ChangesOfOthers = std::map<std::string, std::string>;  // by the name of the file or secret
[[nodiscard]] Result<ChangesOfOthers> findReplacedFiles(Operation& operation,
                                                        const Manifest& manifest);
[[nodiscard]] Result<ChangesOfOthers> findReplacedSecrets(Operation& operation,
                                                          const ServiceName& service,
                                                          const SecretValues& secrets);

// A file with content that the cluster has never had, whose last change this checkout may not undo.
struct UnprovenEdit {
  std::string replaces{};    // the digest of the cluster's content
  std::string change{};      // as in ChangesOfOthers
  std::string advice{};      // how to get that change
  bool has_history = false;  // git can tell on which version the edit is based
};
[[nodiscard]] Result<std::optional<UnprovenEdit>> findUnprovenEdit(Operation& operation,
                                                                   const std::string& file);
// For the rest of the command, the edit counts as based on the cluster's content.
void acceptEdit(Operation& operation, const std::string& file, const UnprovenEdit& edit);

// Whether one of these values is new to the cluster.
bool hasNewSecrets(Operation& operation, const ServiceName& service, const SecretValues& secrets);

// Describes each secret of the service that has changed since the given time, and its variables if
// they have. The keys are "secret.NAME" and "vars".
std::map<std::string, std::string> findChangedValues(Operation& operation,
                                                     const ServiceName& service, WallTime since);

// Describes a colleague's deploy of the service from a manifest that this checkout has never
// had. Empty if there is none.
[[nodiscard]] Result<std::string> findUnsharedManifest(Operation& operation,
                                                       const ServiceName& service);

}  // namespace cctl::ops
