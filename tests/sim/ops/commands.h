// The changing commands, as the simulator runs them: the real operations, without the CLI.
#pragma once

#include <functional>
#include <optional>
#include <string>

#include "ops/commands/apply_inventory.h"
#include "ops/commands/lifecycle.h"
#include "ops/commands/migrate.h"
#include "ops/commands/roll_out.h"

namespace cctl::opsim {

// What a command reports, which decides its exit code.
enum class Verdict {
  kDone,        // exit 0
  kRolledBack,  // exit 3
  kNoQuorum,    // exit 8
  kFailed,      // any other
};

struct Report {
  Verdict verdict = Verdict::kDone;
  std::optional<Error> error = {};
  std::string failures = {};  // of instances
  bool was_refused = false;   // before any instance was changed
};

struct Command {
  std::string text;
  std::function<Report(ops::Operation&)> run;
  bool unfenced = false;  // --without-quorum: it takes no lock and withdraws nothing
};

// `adjust` sets options of the request.
template <typename Request>
using Adjust = std::function<void(Request&)>;

Command deploy(const std::string& service, const std::string& version,
               const Adjust<ops::DeployRequest>& adjust = {});
// Makes the request that of a job in this checkout, whose token has `--settings`.
void addJobSettings(const Inventory& checkout, ops::DeployRequest& request);
Command rollback(const std::string& service, const std::string& version = "",
                 const Adjust<ops::DeployRequest>& adjust = {}, const std::string& change = "");
Command apply(bool skip_unreachable = false);
Command applyWith(const Adjust<ops::ApplyRequest>& adjust);
// `target` is SERVICE or SERVICE/INDEX.
Command start(const std::string& target);
Command stop(const std::string& target);
Command lifecycle(ops::Action action, const std::string& target, bool skip_unreachable);
Command lifecycle(ops::Action action, const std::string& target,
                  const Adjust<ops::ChangeOptions>& adjust);
Command lifecycle(const ops::LifecycleRequest& request);
Command restart(const std::string& target);
Command reload(const std::string& target);
Command withoutQuorum(ops::Action action, const std::string& target);
// Without a count, it is `--reset`.
Command scale(const std::string& service, std::optional<int> count,
              const Adjust<ops::ChangeOptions>& adjust = {});
Command drainInstance(const std::string& instance);
Command undrainInstance(const std::string& instance);
Command interruptRollout(const std::string& service);
Command retire(const std::string& service, bool skip_unreachable = false);
Command migrate(const std::string& instance, const std::string& to,
                const Adjust<ops::MigrateRequest>& adjust = {});
// `to` may be empty.
Command restoreData(const std::string& instance, const std::string& to,
                    const Adjust<ops::ChangeOptions>& adjust);
Command restoreWithVersion(const std::string& instance);
Command drain(const std::string& host, ops::OnStuck on_stuck = ops::OnStuck::kRefuse,
              bool skip_unreachable = false);
Command drain(const ops::DrainRequest& request);
Command undrain(const std::string& host, bool back = false);
Command rebalance();
// Withdraws the host's endpoints and calls `clear`, which stands for the remote uninstall.
Command unbootstrap(const std::string& host, const std::function<bool()>& clear);
Command sync();

}  // namespace cctl::opsim
