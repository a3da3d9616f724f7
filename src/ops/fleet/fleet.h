// The hosts of an inventory that an operation works with: connected in the background, many at a
// time, each with its shim.
#pragma once

#include <atomic>
#include <condition_variable>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <thread>
#include <vector>

#include "base/cancel.h"
#include "model/config/inventory.h"
#include "ops/fleet/event.h"
#include "ops/fleet/host_pool.h"
#include "ops/fleet/shim_install.h"
#include "transport/context.h"
#include "transport/fan_out.h"

namespace cctl::ops {

// Of the error of a host that could be reached: it has no shim at all, not one that does not
// answer.
bool hasNoShim(const Error& error);

// Whether the shim is from an older build than this one, and so is due for an upgrade.
bool isOlderShim(const protocol::HelloReply& hello);

class KeptSessions;

struct FleetOptions {
  size_t forks = 64;  // connections being made at one time
  ShimImage shim;
  ssh::SshPolicy policy;
  Millis late_after{3'000};
  bool force_bootstrap = false;  // run the installer even when all is there
  // Places and starts nothing: kPlaced is as kShim, and a host where a look over SSH finds no shim,
  // or one that does not run, has one that answers as if it were new there (HostConnection::bare).
  bool dry_run = false;
  bool upgrades_cluster = false;         // it replaces the shims of an older cluster too
  std::shared_ptr<KeptSessions> kept{};  // if set, its context stands in for `policy`
};

class Fleet final : public HostPool {
 public:
  // `inventory`, `events` and `cancel` must outlive it. kBadInput when the SSH configuration cannot
  // be read.
  [[nodiscard]] static Result<std::unique_ptr<Fleet>> create(const Inventory& inventory,
                                                             FleetOptions options,
                                                             EventSink& events,
                                                             const CancelToken* cancel);
  // Waits for no host that is still silent: only a shim that is being placed is placed.
  ~Fleet() override;

  // From now on, Need::kPlaced accepts a clone, or another machine ID, as the host of that name.
  void confirmMachines() { confirms_machines_ = true; }

  void begin(const std::vector<HostName>& hosts, Need need) override;
  bool beginOnDemand(Need need) override;
  std::vector<HostName> inUse() const override;
  HostName awaitFirst(const std::vector<HostName>& hosts) override;
  std::map<HostName, Result<HostConnection*>> awaitAll(const std::vector<HostName>& hosts) override;
  [[nodiscard]] Result<HostConnection*> awaitSession(const HostName& host) override;
  void whenReady(const HostName& host, OnReady on_ready) override;
  void tellLate() override;
  [[nodiscard]] Result<std::unique_ptr<HostConnection>> connectAgain(
      const HostName& host, const CancelToken* cancel, Need need = Need::kShim) override;
  bool noteLost(const std::vector<HostConnection*>& hosts) override;
  // Whether its shim runs as a login, although the inventory has `become: sudo`.
  bool lacksRoot(const HostConnection& connection) const;
  [[nodiscard]] Result<void> makeRoot(HostConnection& connection);
  bool isNews(const HostName& host) override;
  // `find` names hosts that are not worth waiting for, with their errors. It is called at most
  // once, when a host is slow and a master watches the others.
  void skipKnownDown(std::function<std::map<HostName, Error>()> find);
  bool isWatched() const override;
  std::string sshLogin() const override;
  void abandonIfSilent(const HostName& host, const Error& why) override;
  void abandonHung(Millis patience) override;
  // What it was begun with, or raised to.
  Need needOf(const HostName& host);

  const Inventory& inventory() const override { return inventory_; }
  EventSink& events() override { return events_; }
  const CancelToken* cancel() const override { return cancel_; }
  size_t forks() const override { return options_.forks; }
  Runtime& runtime() const override { return systemRuntime(); }

  // A way to the shim of a host beside the one that the fleet has, over the session that is there
  // or, when that was lost, over a new one, which is put into `link`. Blocks.
  [[nodiscard]] Result<std::unique_ptr<ShimClient>> reopen(const HostConnection& connection,
                                                           std::unique_ptr<ssh::HostLink>& link,
                                                           const CancelToken* cancel);

 private:
  struct Slot {
    Need need = Need::kSession;
    bool done = false;
    bool late_told = false;
    bool serves_rollback = false;  // it was begun after an interrupt, which must not end it
    std::optional<SteadyTime> begun;
    std::unique_ptr<HostConnection> connection = std::make_unique<HostConnection>();
    std::optional<Error> error;
    std::vector<OnReady> on_ready;
    SteadyTime alone_until{};  // its shim was gone: not looked for again before
  };

  Fleet(const Inventory& inventory, FleetOptions options, EventSink& events,
        const CancelToken* cancel);
  bool isEnough(const Slot& slot, Need need) const;
  void raise(std::unique_lock<std::mutex>& lock, const HostName& host, Need need);
  void reviveShim(std::unique_lock<std::mutex>& lock, const HostName& host);
  void work();
  void connectOne(const HostName& name, Slot& slot);
  static Result<HostConnection*> resultOf(Slot& slot);
  [[nodiscard]] Result<std::unique_ptr<ssh::HostLink>> openLink(const Host& host,
                                                                const CancelToken* cancel);
  [[nodiscard]] Result<void> connect(const Host& host, Slot& slot, const CancelToken* cancel);
  bool mayUpgradeRelease() const;
  [[nodiscard]] Result<void> connectShim(const Host& host, Slot& slot, const CancelToken* cancel);
  [[nodiscard]] Result<void> openShim(HostConnection& connection, const CancelToken* cancel);
  [[nodiscard]] static Result<std::unique_ptr<ShimClient>> openOn(ssh::HostLink& link,
                                                                  const HostName& name,
                                                                  const std::string& root,
                                                                  const CancelToken* cancel,
                                                                  protocol::HelloReply& hello);
  [[nodiscard]] Result<void> mend(const Host& host, HostConnection& connection,
                                  const CancelToken* cancel);
  [[nodiscard]] Result<void> place(const Host& host, HostConnection& connection);
  [[nodiscard]] Result<void> standIn(const Host& host, HostConnection& connection,
                                     const Error& none);
  void abandon(const HostName& host, ShimClient& shim, const Error& why);
  void tellLateOnes();
  bool isAnyWatched() const;
  void findKnownDownOnce(std::unique_lock<std::mutex>& lock);

  const Inventory& inventory_;
  const FleetOptions options_;
  std::atomic<bool> confirms_machines_ = false;
  EventSink& events_;
  const CancelToken* cancel_;
  CancelToken ending_;   // of the fleet, or with what it is for
  CancelToken closing_;  // only with the fleet
  std::shared_ptr<ssh::SshContext> context_;

  std::atomic<bool> is_cluster_current_ = false;
  mutable std::mutex mutex_;
  std::condition_variable changed_;
  std::deque<HostName> queue_;
  std::map<HostName, Slot> slots_;                         // nodes never move
  std::vector<std::unique_ptr<HostConnection>> replaced_;  // may be in use
  std::vector<std::thread> workers_;
  std::optional<Need> on_demand_;
  size_t idle_ = 0;
  bool stopping_ = false;
  std::set<HostName> told_;
  std::function<std::map<HostName, Error>()> find_known_down_;
  std::map<HostName, Error> known_down_;  // stays so for the whole command
};

ssh::SshTarget targetOf(const Host& host);

}  // namespace cctl::ops
