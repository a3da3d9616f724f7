// Reloads HAProxy after an update has replaced its program or one of its libraries. needrestart
// cannot do that: it restarts the shim's unit, which services outlive.
#pragma once

#include <functional>
#include <memory>
#include <string>

#include "shim/discovery/haproxy.h"
#include "shim/host.h"
#include "shim/launch/command.h"

namespace cctl::shim {

class ProxyRenewal {
 public:
  // `host` must outlive it. `main_pid` returns HAProxy's PID, or 0.
  ProxyRenewal(Host& host, std::function<int()> main_pid)
      : host_(host), main_pid_(std::move(main_pid)) {}

  // Call it regularly while HAProxy runs with its current config.
  void reloadIfReplaced();

 private:
  void onChecked(const CommandResult& check, const std::string& replaced);
  void reload(const std::string& replaced);

  Host& host_;
  const std::function<int()> main_pid_;
  SteadyTime next_check_{};
  std::string handled_;  // the replaced files that caused the last reload
  std::string journaled_;
  std::unique_ptr<Command> check_;
  std::unique_ptr<HaproxyExchange> mark_;
};

}  // namespace cctl::shim
