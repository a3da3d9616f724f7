// What hosts say of their instances, again and again: each host at its own pace, so that one out
// of reach delays none of the others.
#pragma once

#include <condition_variable>
#include <map>
#include <mutex>
#include <optional>
#include <string>
#include <thread>
#include <vector>

#include "ops/core/probe.h"
#include "ops/ingress/ingress_record.h"
#include "ops/ingress/ingress_report.h"
#include "ops/state/supervision.h"
#include "protocol/traffic.h"

namespace cctl::ops {

// A generation that has ended and been replaced. It is history, not state.
inline bool isPastGeneration(const protocol::InstanceStatus& status) {
  return !status.current && !status.wanted && status.pid == 0;
}

// What should run, by the registry.
struct WantedView {
  std::map<ServiceName, Desired> desired;  // of all that the inventory or the registry has
  std::map<ServiceName, ServiceEndpoints> endpoints;
  std::map<HostName, HostMark> marks;
  std::optional<Error> error;  // why it is not known
  Supervision supervision{};
  std::map<ServiceName, LockStatus> locks{};  // those that are not free
  IngressReport ingress{};
  IngressRecord routes{};
  std::map<ServiceName, Details> details{};  // see status_snapshots.h
  std::shared_ptr<const ServiceMap> deployed{};  // the manifests; only from a feed that reads them
};
WantedView readWanted(Operation& live);

// One host's last answer, and the one before it (of which rates are made).
struct HostFeed {
  std::optional<Result<HostReport>> latest;  // nullopt: it has not answered yet
  std::optional<HostReport> before;
  protocol::TrafficReply traffic;  // of an ingress host
};

class StatusFeed {
 public:
  // Asks every `every`, about one service or all when `service` is empty. `operation` must outlive
  // it. A host that was lost is connected to again.
  StatusFeed(Operation& operation, std::vector<HostName> hosts, std::string service, Millis every,
             bool reads_manifests = false);
  // The operation's token must be cancelled for it to return at once: else it waits for what is
  // being asked.
  ~StatusFeed();

  // Blocks until every host and the registry have answered `times` times or failed, at most
  // `most`, or until cancelled.
  void await(int times, Millis most) const;
  std::map<HostName, HostFeed> hosts() const;
  WantedView wanted() const;

 private:
  void followHost(const HostName& host);
  void followRegistry();
  Result<HostReport> ask(const HostName& host, HostConnection*& connection,
                         std::unique_ptr<HostConnection>& again, bool first);
  bool pause();

  Operation& operation_;
  const std::string service_;
  const Millis every_;
  const bool reads_manifests_;

  mutable std::mutex mutex_;  // guards what follows
  mutable std::condition_variable changed_;
  bool stopping_ = false;
  std::map<HostName, HostFeed> hosts_;
  std::map<HostName, int> answers_;
  WantedView wanted_;
  bool wanted_known_ = false;
  std::vector<std::thread> threads_;
};

}  // namespace cctl::ops
