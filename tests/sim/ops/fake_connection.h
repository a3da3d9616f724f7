// A connection to a fake host. The real ShimClient and the real frames run on top of it.
#pragma once

#include "ops/fleet/host_pool.h"
#include "sim/ops/fake_host.h"

namespace cctl::opsim {

class FakeConnection final : public ops::HostConnection {
 public:
  // Delivers a request. An error ends the connection to the shim. The answer has no reply if the
  // token was cancelled while it waited for one.
  using Deliver = std::function<Result<Answer>(FakeConnection&, const std::string& request,
                                               const CancelToken*)>;

  FakeConnection(FakeHost& fake, const Inventory& inventory, Deliver deliver);
  FakeConnection(FakeHost& fake, const Inventory& inventory, std::unique_ptr<ssh::Stream> stream);
  ~FakeConnection() override { shim.reset(); }

  ssh::LinkInfo linkInfo() const override { return {}; }
  std::optional<Error> linkFailure() const override { return link_failure; }
  // Answers the script that collects facts about a host, the only command that operations run.
  Result<ssh::ExecResult> exec(const ssh::ExecRequest& request, Deadline deadline,
                               const CancelToken* cancel) override;

  // Whether the host ended this session, or its shim this connection. The client has not noticed.
  bool sessionEnded() const { return !host.reachable() || host.sessions != session_; }
  bool shimEnded() const { return !host.shim_runs || host.connections != connection_; }

  FakeHost& host;
  std::optional<Error> link_failure;

 private:
  int session_;
  int connection_;
};

}  // namespace cctl::opsim
