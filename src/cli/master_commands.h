// Runs commands for a master's HTTP API, on the master's inventory, sessions and registers.
#pragma once

#include "ops/fleet/fleet.h"
#include "serve/api/command_runner.h"
#include "serve/core/cluster_access.h"

namespace cctl::cli {

class MasterCommands final : public serve::CommandRunner {
 public:
  // `cluster` must outlive this.
  MasterCommands(serve::ClusterAccess& cluster, ops::ShimImage shim)
      : cluster_(cluster), shim_(std::move(shim)) {}

  [[nodiscard]] Result<int> run(const serve::CommandCall& call, const std::string& token,
                                ops::EventSink& events, const CancelToken& cancel,
                                const OnObject& on_object) override;
  serve::CommandVerdict verdictOf(int exit, const Json& printed) const override;
  Json errorJson(const Error& error) const override;
  Json instanceJson(const protocol::InstanceStatus& status, const HostName& host,
                    const std::string& address, const serve::ServiceView* service) const override;

 private:
  serve::ClusterAccess& cluster_;
  const ops::ShimImage shim_;
};

}  // namespace cctl::cli
