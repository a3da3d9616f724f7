// Probes every member of one replica set from this host, whatever its published state.
#pragma once

#include "model/core/endpoint.h"
#include "shim/links/link_rules.h"
#include "shim/links/primary_choice.h"
#include "shim/supervise/probe.h"

namespace cctl::shim {

class PrimaryWatch {
 public:
  // Neither may destroy it.
  struct Callbacks {
    std::function<void(const PrimaryChoice&)> on_choice;
    std::function<void(const protocol::TcpAddress&)> on_silence;
  };
  // `last` is the primary that the previous shim knew.
  PrimaryWatch(EventLoop& loop, std::optional<int> last, Callbacks callbacks)
      : loop_(loop), callbacks_(std::move(callbacks)), choice_{.last = last} {}

  void setMembers(const std::vector<Endpoint>& endpoints);

  const PrimaryChoice& choice() const { return choice_; }
  // The chosen member alone, as ready, or none.
  std::vector<Endpoint> chosen() const;
  // The probed ports of the ready members, which a firewall may block.
  std::vector<Destination> probed() const;

 private:
  struct Member {
    Endpoint endpoint{};
    ProbeTarget target{};
    RoleAnswer answer = RoleAnswer::kPending;
    SteadyTime asked_at{};
    std::unique_ptr<ProbeAttempt> attempt{};
    std::unique_ptr<ProbeAttempt> patient{};  // for a member that is too busy for the others
  };

  void tick();
  void ask(Member& member);
  void askPatiently(Member& member);
  void choose();

  EventLoop& loop_;
  const Callbacks callbacks_;
  PrimaryChoice choice_;
  std::map<int, Member> members_;
  Timer timer_;
};

}  // namespace cctl::shim
