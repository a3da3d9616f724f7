// Who does what to one service, and how it ended: what stands in its lock while it lasts and in its
// history afterwards.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "base/clock.h"
#include "base/json.h"
#include "base/result.h"
#include "ops/state/identity.h"

namespace cctl::ops {

struct ChangeRecord {
  Identity identity;
  std::string command;  // as typed
  WallTime began{};
  std::string id;                      // of the operation: random, the same for all its services
  std::string action;                  // "deploy", "restart", …
  std::string from;                    // version before; empty: none, or it is not about versions
  std::string to;                      // version wanted
  std::vector<std::string> signed_by;  // who signed the release that it brings
  // Only a lock stores it. An `apply` that names a version has the action "deploy".
  bool is_of_apply = false;
  // Only a lock stores it. A recovery has committed its change, and now watches it.
  bool is_watching = false;
  std::string ssh_login{};  // with which the command logged in to the hosts; empty in a master

  bool operator==(const ChangeRecord&) const = default;

  std::string actor() const;  // "root@laptop via SSH as alice"

  // The stored format has only `action` to say that a change went back.
  static constexpr char kGoesBack[] = "rollback";
  bool goesBack() const { return action == kGoesBack; }
  // The same holds for a deploy, and for a one-off command, which changes nothing.
  static constexpr char kDeploys[] = "deploy";
  static constexpr char kApplies[] = "apply";
  static constexpr char kRunsCommand[] = "run";
  bool isDeploy() const { return action == kDeploys; }
  bool bringsSpec() const { return isDeploy() || goesBack() || action == kApplies; }
  bool isOneOffCommand() const { return action == kRunsCommand; }
};

enum class Ending { kDone, kFailed, kRolledBack, kPartial, kInterrupted };
std::string_view endingName(Ending ending);  // "done", "rolled-back", …
std::optional<Ending> endingFromName(std::string_view name);

// The detail of a rollout that has done all that `--canary-only` asks for.
inline constexpr char kStoppedAfterCanary[] = "stopped after the canary";

inline constexpr char kRestoreAction[] = "restore";

// How an operation ended, in words for people behind it.
struct ChangeEnd {
  Ending ending = Ending::kDone;
  std::string detail;

  static ChangeEnd of(const std::optional<Error>& error);
};

}  // namespace cctl::ops
