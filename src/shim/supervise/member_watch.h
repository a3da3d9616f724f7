// Repeats the readiness check and the `primary` probe of a member on this host. It restarts
// nothing.
#pragma once

#include "protocol/instances.h"
#include "shim/supervise/probe.h"

namespace cctl::shim {

// For the manifest's "PORT:/PATH".
protocol::Probe roleProbeOf(const std::string& text);

class MemberWatch {
 public:
  // `news` is for the journal, and may be empty.
  using OnChange = std::function<void(const std::string& news)>;
  MemberWatch(EventLoop& loop, std::string probe, OnChange on_change);

  void start(ProbeTarget readiness, ProbeTarget role);
  void stop();
  const protocol::MemberStatus& status() const { return status_; }

 private:
  struct Check {
    ProbeTarget target{};
    std::unique_ptr<ProbeAttempt> attempt{};
    Timer timer{};
    bool has_run = false;
  };
  void attempt(Check& check);
  std::string onRole(Verdict verdict);
  std::string onReadiness(Verdict verdict, std::string answer);

  EventLoop& loop_;
  const OnChange on_change_;
  protocol::MemberStatus status_;
  Check readiness_, role_;
  int silences_ = 0;  // of the readiness check, in a row
};

}  // namespace cctl::shim
