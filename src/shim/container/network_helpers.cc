#include "shim/container/network_helpers.h"

#include <fcntl.h>
#include <sys/stat.h>

#include <algorithm>
#include <csignal>
#include <tuple>

#include "base/file.h"
#include "shim/container/layout.h"
#include "shim/container/name_files.h"
#include "shim/container/network.h"
#include "shim/container/outbound.h"
#include "shim/container/uplink.h"
#include "shim/forward/dialer.h"
#include "shim/os/blocking_children.h"

namespace cctl::shim {
namespace {

constexpr Millis kBetweenHelperStarts{1'000};
constexpr int kHelperExitsForProblem = 3;
constexpr Millis kHelperStableAfter{600'000};
constexpr Millis kFlushWithin{1'000};
constexpr Millis kLinksFlushWithin{120'000};
constexpr Millis kBacklogCheckEvery{50};

}  // namespace

Result<void> NetworkHelpers::create() {
  if (!order_.private_network) return {};
  CCTL_CHECK(createNetworks(order_));
  if (::mkfifo(layout::kNetworkGate, 0600) != 0) return failErrno(errno, layout::kNetworkGate);
  CCTL_TRY(gate_, openFile(layout::kNetworkGate, O_RDWR));
  CCTL_TRY(resolver_, bindResolver());
  CCTL_TRY(ports_, bindPorts(order_.ports));
  // A port whose filter the kernel rejects stays open, and `doctor` reports it.
  for (const auto* entrances : {&ports_.entrances, &ports_.udp_entrances})
    for (const Gateway::Entrance& one : *entrances)
      std::ignore = applyPortFilter(order_.filter, one.socket);
  return links_.bind();
}

Result<void> NetworkHelpers::start() {
  if (!order_.private_network) return {};
  CCTL_TRY(const std::string nat_address, connectByNat(order_));
  if (!nat_address.empty()) {
    CCTL_CHECK(routeClientAddresses(order_.ports, nat_address));
    for (Gateway::Entrance& entrance : ports_.entrances) entrance.to.source = kSourceOfClient;
  } else if (!order_.pasta.empty()) {
    helpers_.push_back({Kind::kPasta, [this] { return startPasta(order_); }});
  }
  helpers_.push_back({Kind::kResolver, [this] {
                        return startCopy([&] { return serveResolver(resolver_, order_); });
                      }});
  if (!order_.ports.empty())
    helpers_.push_back(
        {Kind::kGateway, [this] { return startCopy([&] { return serveGateway(ports_); }); }});
  for (Helper& helper : helpers_) {
    CCTL_TRY(helper.pid, helper.start());
  }
  if (const Helper& first = helpers_.front(); first.kind == Kind::kPasta && first.pid != 0)
    CCTL_CHECK(awaitPasta(first.pid));
  return writeAll(gate_.get(), "\n");
}

void NetworkHelpers::onExit(int pid) {
  for (Helper& helper : helpers_) {
    if (helper.pid != pid) continue;
    helper.pid = 0;
    const bool is_pasta = helper.kind == Kind::kPasta;
    const char* name = is_pasta                         ? "pasta"
                       : helper.kind == Kind::kResolver ? "the resolver"
                                                        : "the gateway";
    reportToLog(fmt::format("{} ended, and its connections with it{}; starting another", name,
                            is_pasta ? pastaOutput() : ""));
    helper.exits = helper.series_ends.passed() ? 1 : helper.exits + 1;
    helper.series_ends = Deadline::in(kHelperStableAfter);
    if (helper.exits < kHelperExitsForProblem) continue;
    problem_ends_ = helper.series_ends;
    std::ignore = replaceFile(layout::kNetworkProblem,
                              fmt::format("its network is unreliable: {} keeps ending", name), 0600,
                              Sync::kNo);
  }
}

Deadline NetworkHelpers::revive() {
  if (!order_.private_network) return resolv_conf_.follow();
  if (problem_ends_.passed()) {
    std::ignore = removeTree(layout::kNetworkProblem);
    problem_ends_ = Deadline::never();
  }
  Deadline next = problem_ends_;
  for (Helper& helper : helpers_) {
    if (helper.pid == 0 && helper.next_start.passed()) {
      helper.pid = helper.start().value_or(0);
      helper.next_start = Deadline::in(kBetweenHelperStarts);
      // If the host has only now got its network, it has also got its search domains.
      if (helper.pid != 0 && helper.kind == Kind::kPasta) std::ignore = writeNameFiles(order_);
    }
    if (helper.pid == 0) next = helper.next_start;
  }
  return std::ranges::min(next, links_.lend(), {}, &Deadline::time);
}

// The forwarder outlives the container. The wait lets a job end only when its bytes are on their
// way.
void NetworkHelpers::flush(bool has_succeeded) {
  signalGateway(kGatewayDrain);
  const Deadline gateway_end = Deadline::in(kFlushWithin);
  const Deadline links_end = Deadline::in(has_succeeded ? kLinksFlushWithin : kFlushWithin);
  const bool awaits_links = has_succeeded && links_.hasBacklog();
  const uint64_t dropped = awaits_links ? links_.countDropped() : 0;
  while (!links_end.passed() && links_.hasBacklog()) {
    links_.lend();
    awaitSignal(Deadline::in(kBacklogCheckEvery));
  }
  if (awaits_links && (links_end.passed() || links_.countDropped() > dropped))
    reportToLog("a link has NOT delivered all that the program wrote");
  awaitGateway(gateway_end);
  signalGateway(kGatewayGiveUp);
  awaitGateway(Deadline::in(kFlushWithin));
}

void NetworkHelpers::awaitGateway(Deadline end) {
  const auto runs = [](const Helper& one) { return one.kind == Kind::kGateway && one.pid != 0; };
  while (std::ranges::any_of(helpers_, runs)) {
    if (const auto child = reapAny()) {
      for (Helper& helper : helpers_)
        if (helper.pid == child->pid) helper.pid = 0;
    } else if (end.passed()) {
      return;
    } else {
      awaitSignal(end);
    }
  }
}

void NetworkHelpers::signalGateway(int signal) const {
  for (const Helper& helper : helpers_)
    if (helper.kind == Kind::kGateway && helper.pid != 0) ::kill(helper.pid, signal);
}

}  // namespace cctl::shim
