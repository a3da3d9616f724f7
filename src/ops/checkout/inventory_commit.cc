#include "ops/checkout/inventory_commit.h"

#include "model/config/master_service.h"
#include "ops/checkout/git.h"

namespace cctl::ops {
namespace {

Result<GitCommit> commitOfBundle(Operation& operation, const std::string& bundle) {
  CCTL_TRY(const CommitLog log, readCommits(operation.registers, ServiceName(kMasterService)));
  if (const auto commit = log.ofOperation(bundle).inventory) return *commit;
  return fail(Code::kNotFound, "no commit is recorded for it");
}

}  // namespace

const Result<GitCommit>& inventoryCommit(Operation& operation) {
  const Inventory& inventory = operation.inventory();
  auto& commit = operation.checkout->commit;
  if (!commit)
    commit = inventory.bundle.empty() ? gitCommitOf(inventory, operation.cancel)
                                      : commitOfBundle(operation, inventory.bundle);
  return *commit;
}

Result<void> checkCommitted(Operation& operation) {
  const Inventory& inventory = operation.inventory();
  if (!inventory.require_committed) return {};
  const Result<GitCommit>& commit = inventoryCommit(operation);
  if (commit && !commit->uncommitted) return {};
  if (!commit &&
      (commit.error().code == Code::kCancelled || commit.error().code == Code::kNoQuorum))
    return fail(commit.error());
  const std::string why = commit ? "it has uncommitted changes" : commit.error().message;
  if (!inventory.bundle.empty())
    return fail(Code::kRefused,
                "`require_committed` refuses the masters' inventory: {}; run 'clusterctl sync' in "
                "a clean checkout",
                why);
  return fail(
      Code::kRefused,
      "`require_committed` refuses {0}: {1}; see 'git -C {0} status --ignored .', and commit it",
      inventory.directory, why);
}

// A bundle keeps the first commit that had its content, so that most commands write nothing.
Result<void> recordBundleCommit(Operation& operation, const std::string& bundle,
                                const std::string& base) {
  Result<GitCommit> own = inventoryCommit(operation);
  if (!own) return {};
  if (!base.empty())
    own->uncommitted |=
        commitOfBundle(operation, base).value_or(GitCommit{.uncommitted = true}).uncommitted;
  const Result<GitCommit> known = commitOfBundle(operation, bundle);
  if (!known && known.error().code != Code::kNotFound) return fail(known.error());
  if (known && (!known->uncommitted || own->uncommitted)) return {};
  return recordCommits(operation.registers, ServiceName(kMasterService),
                       {.operation = bundle, .inventory = *own});
}

}  // namespace cctl::ops
