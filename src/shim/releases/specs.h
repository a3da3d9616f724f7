// The specs on this host, and which releases and specs nothing here needs any more.
#pragma once

#include "protocol/messages.h"
#include "protocol/spare_specs.h"
#include "protocol/staging.h"
#include "shim/decide/generation_id.h"
#include "shim/host.h"

namespace cctl::shim {

// kCorrupt when the text does not have its digest; kNoSpace. Durable when it returns.
[[nodiscard]] Result<void> putSpec(const std::string& root, const protocol::SpecPutRequest& spec);
// kNotFound; kCorrupt when it was changed on the disk.
[[nodiscard]] Result<std::string> getSpec(const std::string& root,
                                          const protocol::SpecGetRequest& request);

protocol::SpareSpecsReply listSpareSpecs(Host& host);
[[nodiscard]] Result<protocol::Empty> removeSpareSpec(Host& host, const protocol::SpareSpec& spec);

// A regular file of an installed release, links not followed. kNotFound.
[[nodiscard]] Result<Fd> openReleaseFile(Host& host, const protocol::ReleaseReadRequest& request);

// What must stay is looked up here and now, whatever the request says. Its token is the caller's
// matter.
[[nodiscard]] Result<protocol::PruneReply> prune(Host& host, const protocol::PruneRequest& request);
// Prunes only specs, and also keeps the `newest` that have arrived.
[[nodiscard]] Result<void> pruneOldSpecs(Host& host, protocol::PruneRequest request, size_t newest);
[[nodiscard]] Result<void> removeRelease(Host& host, const protocol::ReleaseRemoveRequest& request);

// If space is short, the ended generations that hold a release which is to go. Remove them before
// prune().
std::set<GenerationId> generationsToPrune(Host& host, const protocol::PruneRequest& request);

}  // namespace cctl::shim
