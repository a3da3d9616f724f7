// What the parts of a master share.
#pragma once

#include <functional>

#include "ops/core/operation.h"
#include "serve/core/cluster_model.h"
#include "serve/master/campaign.h"
#include "serve/sessions/borrowed_hosts.h"
#include "serve/sessions/endpoint_pusher.h"

namespace cctl::serve {

struct MasterContext {
  const MasterRuntime& runtime;
  const std::set<ops::Wrong>& ignored;
  ClusterModel& model;
  SessionPool& sessions;
  registry::Registers& registers;
  Campaign& campaign;
  EndpointPusher& pusher;
  Jobs& quick_jobs;  // they wait only for the registry
  Jobs& slow_jobs;   // they may wait for hosts and services
  WorkBudget& budget;
  const CancelToken& stopping;
  std::function<void(const std::string&)> log;
  // Reads the service's registers again after the delay, and acts on what is found.
  std::function<void(const ServiceName&, Millis delay)> revisit;

  // Logs a decision and adds it to the model's events. `is_alert` also sends it as the alert
  // `kind`.
  void announce(std::string kind, const HostName& host, const std::optional<InstanceId>& instance,
                const std::string& text, bool is_alert = false) const;
  void announce(ClusterEvent event) const;  // sets its time
};

// In locks and in the history. `term` is null unless it leads.
ops::Identity masterIdentity(const Term* term);

// An operation that the master runs by itself. Its warnings go to the log.
class MasterOperation final : private ops::EventSink {
 public:
  // Without a term it may only read. `command` is shown in locks, journals and the history.
  MasterOperation(const MasterContext& context, std::shared_ptr<Term> term, std::string command);

  ops::Operation& operator*() { return operation_; }
  ops::Operation* operator->() { return &operation_; }

 private:
  void onEvent(const ops::OpEvent& event) override;

  const MasterContext& context_;
  const std::shared_ptr<Term> term_;
  BorrowedHosts hosts_;
  ops::FencedRegisters registers_;
  ops::Operation operation_;
};

}  // namespace cctl::serve
