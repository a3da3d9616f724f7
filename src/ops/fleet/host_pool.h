// The hosts as operations see them. This folder connects to shims, and knows nothing of services.
//
// A HostPool gives a request a way to a host's shim. Fleet is the real one, over SSH. The simulator
// has its own, and also replaces Runtime, which supplies time and concurrency.
//
// A connection is made in this order:
// 1. Log in over SSH (connect_errors.h words the failures).
// 2. Install or upgrade the shim (shim_install.h). A dry run installs nothing, and absent_shim.h
//    answers for a host without a shim as a new shim would.
// 3. Refuse a host that belongs to another cluster (other_cluster.h).
// 4. Find the address at which clients reach the host (address_to_publish.h).
//
// Hosts connect in the background, many at a time, and code waits only for those that it needs. A
// failing host is data: forty hosts give forty results. An operation prints nothing; it emits the
// events of event.h.
#pragma once

#include <algorithm>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/cancel.h"
#include "model/config/inventory.h"
#include "ops/fleet/event.h"
#include "ops/fleet/runtime.h"
#include "ops/fleet/shim_client.h"
#include "protocol/session.h"
#include "transport/host_link.h"

namespace cctl::ops {

// How much of a host a command needs. Each level includes the ones before it.
enum class Need {
  kSession,  // SSH only
  kShim,     // the installed shim; kNotFound without one
  kStarted,  // the shim is started if it does not run
  kPlaced,   // the shim is installed or upgraded if necessary
};

// One connected host. Thread-safe.
struct HostConnection {
  virtual ~HostConnection() = default;
  virtual ssh::LinkInfo linkInfo() const { return link->info(); }
  // Why the SSH session ended; nullopt while it is up.
  virtual std::optional<Error> linkFailure() const { return link->failure(); }
  [[nodiscard]] virtual Result<ssh::ExecResult> exec(const ssh::ExecRequest& request,
                                                     Deadline deadline, const CancelToken* cancel) {
    return link->exec(request, deadline, cancel);
  }

  HostName name;
  std::string root;  // absolute, on the host
  std::shared_ptr<ssh::HostLink> link;
  std::unique_ptr<ShimClient> shim;  // null with Need::kSession
  protocol::HelloReply hello;
  WallTime::duration ahead{0};  // the host's clock minus ours
  bool placed = false;          // this command installed or upgraded the shim
  std::string mended;           // a problem with the shim's links that this command repaired
  bool bare = false;            // dry runs only: no shim answers, so `shim` is a stand-in
  bool asleep = false;          // bare because the installed shim does not run
  Millis took{0};
  std::string published_address;  // the address that clients connect to
};

class HostPool {
 public:
  virtual ~HostPool() = default;

  // Starts connecting to these hosts, in this order, and returns at once. A host that was begun
  // with a lesser need keeps its session.
  virtual void begin(const std::vector<HostName>& hosts, Need need) = 0;
  // From now on, a host is begun when it is first awaited, and with at least this need. True the
  // first time.
  virtual bool beginOnDemand(Need /*need*/) { return false; }
  // All hosts of the inventory, in its order; after beginOnDemand(), only those that were begun.
  virtual std::vector<HostName> inUse() const { return inventory().host_order; }
  // Blocks until one of them is connected, or all have failed. Returns the first of those that are
  // connected by then, else the first of all.
  virtual HostName awaitFirst(const std::vector<HostName>& hosts) {
    for (const HostName& host : hosts)
      if (await(host)) return host;
    return hosts.front();
  }
  // Blocks until each host, which must have been begun, is connected or has failed. If its shim was
  // killed or replaced, the result is a new connection; the old one stays valid.
  virtual std::map<HostName, Result<HostConnection*>> awaitAll(
      const std::vector<HostName>& hosts) = 0;
  [[nodiscard]] Result<HostConnection*> await(const HostName& host) {
    return std::move(awaitAll({host}).at(host));
  }
  // The same for a caller that can do with SSH alone. `shim` is null if the host has no usable one.
  [[nodiscard]] virtual Result<HostConnection*> awaitSession(const HostName& host) {
    return await(host);
  }
  // Calls back exactly once, at once or on another thread, when the host is connected or has
  // failed. The error is kCancelled if the pool is destroyed first.
  using OnReady = std::function<void(Result<HostConnection*>)>;
  virtual void whenReady(const HostName& host, OnReady on_ready) = 0;
  // Reports hosts that are slow to connect, for callers that wait with whenReady().
  virtual void tellLate() = 0;
  // Opens a separate connection that the caller owns. Blocks.
  [[nodiscard]] virtual Result<std::unique_ptr<HostConnection>> connectAgain(
      const HostName& host, const CancelToken* cancel, Need need = Need::kShim) = 0;
  // The connection for large transfers to a host. A master keeps them away from its heartbeats.
  [[nodiscard]] virtual Result<HostConnection*> bulk(HostConnection& host) { return &host; }
  // Marks those of `hosts` whose session ended as unreachable for await(). True if there was one.
  virtual bool noteLost(const std::vector<HostConnection*>& hosts) = 0;
  // Whether a master watches one of the connected hosts, and this pool is not its own.
  virtual bool isWatched() const { return false; }
  // The user as whom this command has logged in to the first host; empty in a master.
  virtual std::string sshLogin() const { return ""; }
  // Unless the host answers at once: fails its requests, and every later await(), with `why`.
  virtual void abandonIfSilent(const HostName& /*host*/, const Error& /*why*/) {}
  // Call it every second. It pings the shims that owe an answer, and abandons in the same way those
  // that have answered no ping for `patience`, or that have also missed a request's deadline.
  virtual void abandonHung(Millis /*patience*/) {}
  // True only the first time for each host, so that an unreachable host is reported once.
  virtual bool isNews(const HostName& host) = 0;

  virtual const Inventory& inventory() const = 0;
  // In a master: inventory() is its newest one from now on. The earlier ones stay valid.
  virtual void renewInventory() {}
  // In a master: inventory() is this one from now on, which must have the same hosts.
  virtual void useInventory(const std::shared_ptr<const Inventory>& /*inventory*/) {}
  virtual EventSink& events() = 0;
  virtual const CancelToken* cancel() const = 0;
  virtual size_t forks() const = 0;  // how many hosts may be worked on at a time
  virtual Runtime& runtime() const = 0;
};

// Calls work(item) for all items in parallel and returns the results in order. It cannot be
// cancelled, because rollbacks use it too.
template <typename T, typename Item, typename Work>
std::vector<Result<T>> forEachOf(const HostPool& hosts, const std::vector<Item>& items,
                                 const Work& work) {
  std::vector<Result<T>> results(items.size(), fail(Error{}));
  hosts.runtime().forEach(items.size(), hosts.forks(),
                          [&](size_t i) { results[i] = work(items[i]); });
  return results;
}

// The same for work that returns Result<void>.
template <typename Item, typename Work>
std::vector<Result<void>> doForEach(const HostPool& hosts, const std::vector<Item>& items,
                                    const Work& work) {
  return forEachOf<void>(hosts, items, work);
}

// How many items to work on at once, if that takes a thread for each item on each of `host_count`
// hosts.
inline size_t itemsAtOnce(const HostPool& hosts, size_t host_count) {
  const size_t forks = hosts.forks();
  return std::min(forks, 4 * forks / std::clamp<size_t>(host_count, 1, forks));
}

}  // namespace cctl::ops
