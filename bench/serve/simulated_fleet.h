// Fake hosts and an in-memory registry for a real master. Requests are answered on the sender's
// thread, so the hosts' work counts as the master's.
#pragma once

#include <atomic>

#include "serve/core/job_queue.h"
#include "serve/sessions/dialer.h"
#include "sim/ops/fake_host.h"
#include "unit/ops/memory_registers.h"

namespace cctl::bench {

class SimulatedFleet final : public serve::Dialer {
 public:
  struct Machine {
    std::recursive_mutex mutex;  // a reply's callback may send the next request
    opsim::FakeHost fake;
    std::atomic<bool> powered{true};
    std::atomic<bool> is_surveyed{false};  // the leader has asked which releases it lacks
  };

  // Each host runs `per_host` instances, of services with `per_service` instances each. With
  // `reserved_percent`, they have memory limits that reserve so much of each host.
  [[nodiscard]] Result<void> populate(int hosts, int per_host, int per_service,
                                      Millis failover_after, int reserved_percent);

  [[nodiscard]] Result<std::unique_ptr<ops::HostConnection>> dial(
      const std::shared_ptr<const Inventory>& inventory, const HostName& host,
      const CancelToken* cancel) override;

  const std::shared_ptr<const Inventory>& inventory() const { return inventory_; }
  Machine& machine(const HostName& host) { return machines_.at(host); }
  bool isPowered(const std::string& address) const { return by_address_.at(address)->powered; }

  test::MemoryRegisters registers;
  serve::JobQueue timers{4};
  std::atomic<uint64_t> pushed_bytes{0};

 private:
  [[nodiscard]] Result<void> place(const Manifest& manifest, int first_host);

  std::shared_ptr<const Inventory> inventory_;
  std::map<HostName, Machine> machines_;
  std::map<std::string, const Machine*> by_address_;
};

}  // namespace cctl::bench
