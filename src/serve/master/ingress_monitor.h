// Every master shows the routes and their errors. The leader also keeps the proxies current, and
// orders certificates.
#pragma once

#include "ops/ingress/ingress_record.h"
#include "serve/master/master_context.h"

namespace cctl::serve {

class IngressMonitor {
 public:
  explicit IngressMonitor(const MasterContext& context) : context_(context) {}

  // For the master's loop. It starts no job in a cluster without an ingress.
  void tick();

 private:
  void observe();
  void countAnswers();
  void maintain();

  const MasterContext& context_;
  bool had_ingress_ = false;  // only tick() uses it

  // Only observe() uses these. A change of any makes the leader act at once.
  ops::IngressRecord record_;
  std::vector<std::string> due_;
  uint64_t term_ = 0;

  std::string logged_;  // only maintain() uses it

  std::mutex mutex_;
  ops::IngressReport answers_;  // only its `errors` and `servers`
};

}  // namespace cctl::serve
