// The inputs that are part of no service's spec: the secrets of webhooks, `serve` and `build`.
#pragma once

#include "cli/context.h"
#include "ops/change/proposal.h"

namespace cctl::cli {

// Puts their edits into effect, or names the command that does. Returns whether there were any.
// `is_whole`: the command is about all services.
[[nodiscard]] Result<bool> applyOtherInputs(Context& context, const ops::Proposal& plan,
                                            bool is_whole, bool dry_run);

// Stores the secrets of the webhooks if no host has them and this machine can read them, so that a
// master in the foreground finds them. It never fails the command.
void storeMissingAlertSecrets(Context& context);

}  // namespace cctl::cli
