// Finds the changes that the cluster has recorded and that a checkout lacks. The checkout's git
// history tells an outdated file from a revert, and an edit from a fork. These are the facts for
// the decision in outdated.h.
#pragma once

#include <map>
#include <string>
#include <string_view>

#include "model/config/secret_source.h"
#include "ops/checkout/digest_keys.h"
#include "ops/state/superseded.h"

namespace cctl::ops {

inline constexpr std::string_view kInventoryFolder = "inventory/";
inline constexpr char kClusterFile[] = "inventory/cluster.yaml";

// Contents by the names that a bundle gives them.
using CheckoutFiles = std::map<std::string, std::string>;
CheckoutFiles filesOfCheckout(const Inventory& inventory);
// The keys of cluster.yaml that all operators share. Each may have their own login and release
// store.
Node::Map sharedSettings(const Inventory& inventory);

// Whether the checkout has the commit of the recorded change. If its file still differs, it has
// reverted that change on purpose.
bool hasSeenChange(Operation& operation, const std::string& name, const ContentHistory& known);
// Whether this checkout may undo the change without being told to. That is so for a change by the
// same pipeline, and for one by the same login unless git shows that the checkout is behind it.
bool mayUndo(Operation& operation, const ContentHistory& known);
// The same for a value that the change has replaced. `source` may be null.
bool mayRestoreSecret(Operation& operation, const SecretSource* source,
                      const ContentHistory& known);
bool isNewContent(const ContentHistory& known, const std::string& digest);

// The recorded changes that the checkout lacks. `digests` are those of the checkout's files.
ContentHistories findUnseenChanges(Operation& operation, const DigestKey& key,
                                   const ContentMemory& memory, const ContentDigests& digests);

}  // namespace cctl::ops
