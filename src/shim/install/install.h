// Bootstrap's half on the host: place, start, upgrade, take off.
#pragma once

#include <set>
#include <string>

#include "base/build.h"
#include "base/result.h"
#include "shim/install/machine.h"

namespace cctl::shim {

struct InstallRequest {
  std::string root;
  std::string cluster;
  std::string host;
  std::string advertise;         // may be empty
  std::set<unsigned> operators;  // uids
  bool boot_hook = true;
  SshArrival arrival{};
  bool confirms_machine = false;  // the operator has run `bootstrap` itself
};

struct InstallOutcome {
  Build build;  // of the shim that runs now
  std::string digest;
  enum class Action { kStarted, kUpgraded, kUnchanged } action = Action::kUnchanged;
  bool boot_hook = false;
  std::string reason;             // why there is no boot hook, or why a newer shim was left alone
  std::string boot_hook_problem;  // why a requested boot hook could not be installed
};

// kRefused: ROOT belongs to another cluster or host, or its state has a newer format. Never
// replaces a newer build. Takes ROOT's bootstrap lock; blocks until the shim answers.
[[nodiscard]] Result<InstallOutcome> install(const InstallRequest& request);
std::string outcomeLine(const InstallOutcome& outcome);  // JSON

struct UninstallRequest {
  std::string root;
  bool stop_services = false;
  bool purge = false;  // see purgeRoot()
};
[[nodiscard]] Result<void> uninstall(const UninstallRequest& request);

// For systemd's ExecStop: while the host goes down, stops the services as they ask to be stopped,
// then the shim; they start again at boot. At any other stop of the unit it does nothing, and they
// live on.
[[nodiscard]] Result<void> stopWithHost(const std::string& root);

// "ROOT/shim/current is missing": why nothing could start the shim again. Empty: both its names
// lead to the one with this digest, that is whole, it would know what it belongs to, and root's
// boot file is there.
std::string brokenLink(const std::string& root, const std::string& digest);

// {"version":…,"digest":…,"running":…,"pid":…,"operators":[…],"cluster":…,"host":…,"boot_hook":…,"link_problem":…}
// "commit_time" belongs to "version"; "executable_commit_time" is always that of this executable.
std::string infoLine(const std::string& root);

// Starts a shim in the background unless one runs; true when it was this call that started it.
// Returns once it listens, with what it said when it could not.
[[nodiscard]] Result<bool> startDaemon(const std::string& root);

}  // namespace cctl::shim
