#include "shim/supervise/peer_count.h"

#include <algorithm>
#include <utility>

namespace cctl::shim {

PeerCount::PeerCount(EventLoop& loop, const protocol::GenerationSpec& own,
                     const std::vector<Endpoint>& endpoints, std::function<void(int)> done)
    : loop_(loop), done_(std::move(done)) {
  for (const Endpoint& peer : endpoints) {
    const int index = peer.instance.index;
    if (index == own.index) continue;
    const size_t before = attempts_.size();
    for (const auto& [name, port] : peer.ports) {
      if (std::ranges::contains(own.udp_ports, name)) continue;
      ProbeTarget& target = targets_.emplace_back();
      target.probe.kind = protocol::ProbeKind::kTcp;
      target.port = port;
      target.addresses = {peer.address};
      target.attempt_timeout = Millis(1'000);
      attempts_.push_back(
          ProbeAttempt::begin(loop, target, [this, index](Verdict verdict, const std::string&) {
            if (verdict == Verdict::kGood) serving_.insert(index);
            ++answered_;
            finishIfComplete();
          }));
    }
    if (attempts_.size() == before && peer.state == EndpointState::kReady) serving_.insert(index);
  }
  finishIfComplete();
}

void PeerCount::finishIfComplete() {
  if (answered_ < attempts_.size()) return;
  finish_ = loop_.after(Millis(0), [this] {
    const int serving = static_cast<int>(serving_.size());
    std::exchange(done_, nullptr)(serving);
  });
}

}  // namespace cctl::shim
