// `data backup`, `data verify` and `data restore`.
#pragma once

#include "ops/commands/moves.h"
#include "ops/commands/restore_request.h"
#include "protocol/backups.h"

namespace cctl::ops {

struct BackUpRequest {
  Target target{};
  bool force = false;
  bool dry_run = false;
};
struct BackedUp {
  Placed where;
  bool stops = false;
  Result<protocol::BackupReply> reply{};
};
// One instance after the other. It takes no lock: any change of an instance ends its backup.
[[nodiscard]] Result<std::vector<BackedUp>> backUp(Operation& operation,
                                                   const BackUpRequest& request);

struct VerifyDataRequest {
  Target target{};
  bool repair = false;
  bool dry_run = false;
};
struct VerifiedData {
  Placed where;
  Result<protocol::ProofReply> reply{};
};
// One instance after the other, and without a lock.
[[nodiscard]] Result<std::vector<VerifiedData>> verifyData(Operation& operation,
                                                           const VerifyDataRequest& request);

// An error means that nothing was changed.
[[nodiscard]] Result<RestoreOutcome> restoreData(Operation& operation,
                                                 const RestoreDataRequest& request);

}  // namespace cctl::ops
