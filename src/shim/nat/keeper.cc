#include "shim/nat/keeper.h"

#include "shim/launch/plan.h"
#include "shim/nat/host_setup.h"
#include "shim/os/netlink.h"

namespace cctl::shim {
namespace {

constexpr Millis kNatSetUpTimeout{25'000};
constexpr Millis kNatRepairDelay{100};  // a reload is many changes
// For new interfaces. The legacy iptables sends no event, so every twelfth poll checks its rules.
constexpr Millis kNatPollInterval{5'000};
constexpr int kPollsPerFullCheck = 12;

}  // namespace

std::unique_ptr<Command> startNatSetUp(EventLoop& loop, Command::Done done) {
  return startTool(loop, {kOwnExecutable, "nat"}, "", kNatSetUpTimeout, std::move(done));
}

void NatKeeper::begin() {
  if (!poll_.pending()) poll_ = loop_.after(Millis(0), [this] { poll(); });
}

// Subscribing loads a kernel module, so that waits until the host uses NAT.
void NatKeeper::poll() {
  poll_ = loop_.after(kNatPollInterval, [this] { poll(); });
  const std::optional<NatState> state = readNatState();
  if (state && state->range != 0 && !events_) {
    events_ = subscribeToNftables();
    on_events_ = loop_.watch(events_.get(), EPOLLIN, [this](uint32_t) {
      if (takeNftRemovals(events_)) repairSoon();
    });
  }
  if (!(state && state->range != 0) && !hasNatContainers()) return;
  if (polls_++ % kPollsPerFullCheck == 0 || !state || !isNatIntact(*state)) repairSoon();
}

// Forwarding stays on after the last container has ended, so the table must stay too.
void NatKeeper::repairSoon() {
  if (repair_due_.pending()) return;
  repair_due_ = loop_.after(kNatRepairDelay, [this] {
    if (repair_) return repairSoon();
    if (readNatState() || hasNatContainers())
      repair_ = startNatSetUp(loop_, [this](const CommandResult&) { repair_.reset(); });
  });
}

}  // namespace cctl::shim
