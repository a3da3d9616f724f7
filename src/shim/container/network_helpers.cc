#include "shim/container/network_helpers.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <csignal>
#include <set>
#include <tuple>

#include "base/file.h"
#include "shim/container/children.h"
#include "shim/container/layout.h"
#include "shim/container/name_files.h"
#include "shim/container/network.h"
#include "shim/container/outbound.h"

namespace cctl::shim {
namespace {

constexpr Millis kBetweenHelperStarts{1'000};
constexpr Millis kFlushWithin{1'000};

}  // namespace

Result<void> NetworkHelpers::start() {
  if (order_.pasta.empty()) return {};
  CCTL_CHECK(createNetworks(order_.links.size()));
  if (::mkfifo(layout::kNetworkGate, 0600) != 0) return failErrno(errno, layout::kNetworkGate);
  CCTL_TRY(gate_, openFile(layout::kNetworkGate, O_RDWR));
  CCTL_TRY(resolver_, bindResolver());
  CCTL_TRY(ports_, bindPorts(order_.ports));
  CCTL_TRY(links_, bindLinks(order_.links));
  helpers_.push_back({"pasta", [this] { return startPasta(order_); }});
  helpers_.push_back({"the resolver", [this] {
                        return startCopy([&] { return serveResolver(resolver_, order_); });
                      }});
  for (const Gateway* gateway : {&ports_, &links_})
    if (!gateway->entrances.empty() || !gateway->udp_entrances.empty())
      helpers_.push_back({"a gateway",
                          [gateway] { return startCopy([&] { return serveGateway(*gateway); }); },
                          true});
  for (Helper& helper : helpers_) {
    CCTL_TRY(helper.pid, helper.start());
  }
  return {};
}

Result<void> NetworkHelpers::openGate() const {
  if (helpers_.empty()) return {};
  if (helpers_.front().pid != 0) CCTL_CHECK(awaitPasta(helpers_.front().pid));
  return writeAll(gate_.get(), "\n");
}

void NetworkHelpers::onExit(int pid) {
  for (Helper& helper : helpers_) {
    if (helper.pid != pid) continue;
    helper.pid = 0;
    reportToLog(fmt::format("{} ended, and its connections with it{}; starting another",
                            helper.name, &helper == &helpers_.front() ? pastaOutput() : ""));
  }
}

Deadline NetworkHelpers::revive() {
  Deadline next = Deadline::never();
  for (Helper& helper : helpers_) {
    if (helper.pid == 0 && helper.next_start.passed()) {
      helper.pid = helper.start().value_or(0);
      helper.next_start = Deadline::in(kBetweenHelperStarts);
      // If the host has only now got its network, it has also got its search domains.
      if (helper.pid != 0 && &helper == &helpers_.front()) std::ignore = writeNameFiles(order_);
    }
    if (helper.pid == 0) next = helper.next_start;
  }
  return next;
}

void NetworkHelpers::flush() {
  std::set<int> busy;
  for (const Helper& helper : helpers_)
    if (helper.is_gateway && helper.pid != 0 && ::kill(helper.pid, SIGUSR1) == 0)
      busy.insert(helper.pid);
  for (const Deadline end = Deadline::in(kFlushWithin); !busy.empty() && !end.passed();) {
    if (const auto child = reapAny())
      busy.erase(child->pid);
    else
      awaitSignal(end);
  }
}

}  // namespace cctl::shim
