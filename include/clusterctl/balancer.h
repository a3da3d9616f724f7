// Chooses the endpoint for each call to a service, and learns from how the calls went.
//
//   clusterctl::Balancer orders;
//   clusterctl::NamingThread naming;  // or Naming, in an event loop
//   naming.watch("orders", [&](const clusterctl::Service& now) { orders.update(now.endpoints); });
//
//   clusterctl::Balancer::Call call = orders.newCall();
//   while (const clusterctl::Endpoint* endpoint = call.next()) call.report(ask(*endpoint));
//
// - Of two random ready endpoints, it takes the one with fewer calls in progress.
// - It avoids an endpoint that has failed, and then tries it with one call. A success ends the
//   avoidance, and another failure doubles its time.
// - It forgives an endpoint one failure for every ten successes, and at most four in a row.
// - A retry goes to an endpoint that this call has not tried.
// - If only failed endpoints remain, it takes one of those.
//
// It does no I/O, starts no thread, and throws only std::bad_alloc. C++17. For C: balancer_c.h.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <vector>

#include "clusterctl/naming.h"

namespace clusterctl {

struct BalancerOptions {
  // How long a failed endpoint is avoided: doubled from the first to the second. Both are kept
  // between 1 ms and a day, and the second is at least the first.
  std::chrono::milliseconds avoid_first{1000};
  std::chrono::milliseconds avoid_most{10000};
  // For tests. The clock runs under the balancer's lock, and must not throw.
  std::uint64_t seed = 0;                                        // 0: a random one
  std::function<std::chrono::steady_clock::time_point()> clock;  // empty: steady_clock::now
};

// Any thread may call any member. Use one for each service, for as long as the process runs.
class Balancer {
 public:
  // One call, with its retries. It is for one thread at a time, and may outlive its balancer.
  // An attempt without a report has failed when next(), an assignment or the destructor ends it.
  class Call {
   public:
    Call() noexcept;  // has no endpoints, like one that was moved from
    ~Call();
    Call(Call&& other) noexcept;
    Call& operator=(Call&& other) noexcept;

    // Begins an attempt, and returns its endpoint, which is valid until the next next() or the end
    // of this Call. Null after a success, and if no endpoint is ready that this call has not tried.
    const Endpoint* next();
    // Ends the attempt; without one, it does nothing. Report false if the endpoint is at fault, as
    // with a timeout, and true for an answer such as "no such order".
    void report(bool succeeded) noexcept;

   private:
    friend class Balancer;
    class Impl;
    std::unique_ptr<Impl> impl_;
  };

  explicit Balancer(BalancerOptions options = {});
  ~Balancer();
  Balancer(const Balancer&) = delete;
  Balancer& operator=(const Balancer&) = delete;

  // Replaces the list, of which only ready endpoints get calls. An endpoint with the same address
  // and ports as before keeps its calls in progress and its failures.
  void update(const std::vector<Endpoint>& endpoints);
  // Waits until an endpoint is ready, which needs update() on another thread. False if none is in
  // time; milliseconds::max() is without a limit.
  bool waitForEndpoint(std::chrono::milliseconds timeout) const;
  [[nodiscard]] Call newCall();

 private:
  class Impl;
  std::shared_ptr<Impl> impl_;
};

}  // namespace clusterctl
