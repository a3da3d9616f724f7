#include "shim/chain/chain_process.h"

#include <sys/prctl.h>
#include <sys/socket.h>

#include <array>
#include <cerrno>
#include <chrono>
#include <functional>
#include <optional>
#include <utility>

#include "protocol/chain.h"
#include "shim/chain/pack_fetcher.h"
#include "shim/chain/pack_server.h"
#include "shim/forward/forwarder.h"
#include "shim/forward/message_channel.h"
#include "shim/launch/launcher.h"

namespace cctl::shim {
namespace {

class ChainProcess {
 public:
  ChainProcess(Fd channel, Fd pack, Fd listener)
      : pack_{std::move(pack), 0, {}},
        listener_(std::move(listener)),
        channel_(loop_, std::move(channel), std::bind_front(&ChainProcess::onMessage, this),
                 [this] { loop_.stop(); }) {}

  void run() { loop_.run(); }

 private:
  void onMessage(const ChannelMessage& message) {
    if (const auto serve = message.as<protocol::ChainServeRequest>(); serve && !server_) {
      pack_.size = serve->size;
      pack_.secret = {serve->key, serve->sha256};
      server_.emplace(loop_, pack_, std::move(listener_), serve->rate);
    }
    if (!server_) return;
    if (const auto fetch = message.as<protocol::ChainFetchRequest>()) fetcher_.fetch(*fetch);
    report();
  }

  void report() {
    if (!channel_.isCongested()) channel_.send(fetcher_.report());
    const auto age = std::chrono::duration_cast<Millis>(clock_.steady() - began_);
    next_report_ = loop_.after(protocol::chainReportPeriod(age), [this] { report(); });
  }

  const SystemClock clock_{};
  const SteadyTime began_ = clock_.steady();
  EventLoop loop_{clock_};
  ChainPack pack_;
  Fd listener_;
  MessageChannel channel_;
  std::optional<PackServer> server_;
  PackFetcher fetcher_{loop_, pack_, {[this] { server_->sendMore(); }, [this] { report(); }}};
  Timer next_report_;
};

}  // namespace

Result<StartedChainProcess> startChainProcess(const Fd& pack, const Fd& listener) {
  std::array<int, 2> ends{};
  if (::socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0, ends.data()) != 0)
    return failErrno(errno, "socketpair");
  Fd own(ends[0]);
  const Fd other(ends[1]);
  Launch launch;
  launch.path = kOwnExecutable;
  launch.argv = {"clusterctl-shim", "chain", "--control-fd", "3",
                 "--pack-fd",       "4",     "--listen-fd",  "5"};
  CCTL_TRY(Launched launched,
           Launcher().start(launch, {.passed = {other.get(), pack.get(), listener.get()}}));
  return StartedChainProcess{std::move(launched.process), std::move(own)};
}

Result<void> runChainProcess(Fd channel, Fd pack, Fd listener) {
  ::prctl(PR_SET_NAME, "clusterctl-shim");  // instead of "exe"
  CCTL_CHECK(dropPrivileges());
  ChainProcess(std::move(channel), std::move(pack), std::move(listener)).run();
  return {};
}

}  // namespace cctl::shim
