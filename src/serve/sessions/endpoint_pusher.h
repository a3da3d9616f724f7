// Sends each host the newest endpoints that it lacks, as patches where they are smaller. It works
// in rounds over all hosts, and changes that arrive during a round share the next one. A host has
// one request under way at a time, so a slow host gets fewer and larger batches and delays no
// other.
#pragma once

#include <functional>

#include "serve/core/job_queue.h"
#include "serve/sessions/push_ledger.h"
#include "serve/sessions/session_pool.h"

namespace cctl::serve {

// Thread-safe; no method but stop() blocks.
class EndpointPusher {
 public:
  // Revisions make it safe for any master to push. One that does not lead waits a little, so that
  // it sends only what the leader has not delivered.
  EndpointPusher(SessionPool& sessions, std::function<bool()> leads)
      : sessions_(sessions), leads_(std::move(leads)) {}

  // Does nothing for a revision that is not newer than the last one.
  void offer(const ServiceName& service, const ServiceEndpoints& endpoints);
  // See PushLedger::noteRevisions.
  std::vector<ServiceName> noteRevisions(const HostName& host,
                                         const std::map<std::string, uint64_t>& revisions,
                                         bool is_complete);
  Delivery deliveryTo(const HostName& host, const std::map<std::string, uint64_t>& revisions);
  uint64_t highestOnHosts(const ServiceName& service);  // of the revisions of its endpoints
  // Schedules a round, which also retries the pushes that failed.
  void flush();
  void stop() { rounds_->stop(); }

 private:
  SteadyTime now() const { return sessions_.runtime().clock->steady(); }
  void runRound();
  void push(const HostName& host);
  void settle(const HostName& host, const PushBatch& batch,
              const std::optional<std::vector<std::string>>& mismatched);

  SessionPool& sessions_;
  const std::function<bool()> leads_;
  std::mutex mutex_;  // guards the next two
  PushLedger ledger_;
  SteadyTime next_round_{};
  const std::unique_ptr<Jobs> rounds_ = sessions_.runtime().make_jobs({1});
};

}  // namespace cctl::serve
