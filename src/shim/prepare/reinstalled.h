// After a new installation of the host, the files below ROOT have owners that are gone, or that
// have other numbers now. For services without an image. Blocks.
#pragma once

#include "protocol/generation_spec.h"

namespace cctl::shim {

// Creates the missing accounts of `user: auto` with their former numbers, where those are free.
// Call it before any other account is created, which could get such a number and its files.
void recreateAutoAccounts(const std::string& root);

// If the generation's user has another number than it had, its files follow. The data is only
// noted for the next OwnerPass.
[[nodiscard]] Result<void> followRenumberedUser(const std::string& root,
                                                const protocol::GenerationSpec& spec);

}  // namespace cctl::shim
