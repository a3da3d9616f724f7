// The master's sessions as the hosts of one operation.
#pragma once

#include <set>

#include "serve/sessions/session_pool.h"

namespace cctl::serve {

// It keeps every connection that it handed out alive until it is destroyed.
class BorrowedHosts final : public ops::HostPool {
 public:
  BorrowedHosts(SessionPool& sessions, std::shared_ptr<const Inventory> inventory,
                ops::EventSink& events, const CancelToken* cancel)
      : sessions_(sessions), inventory_(std::move(inventory)), events_(events), cancel_(cancel) {}

  void begin(const std::vector<HostName>& /*hosts*/, ops::Need /*need*/) override {}
  std::map<HostName, Result<ops::HostConnection*>> awaitAll(
      const std::vector<HostName>& hosts) override;
  void whenReady(const HostName& host, OnReady on_ready) override { on_ready(borrow(host)); }
  void tellLate() override {}
  [[nodiscard]] Result<std::unique_ptr<ops::HostConnection>> connectAgain(const HostName& host,
                                                                          const CancelToken* cancel,
                                                                          ops::Need need) override;
  [[nodiscard]] Result<ops::HostConnection*> bulk(ops::HostConnection& host) override;
  bool noteLost(const std::vector<ops::HostConnection*>& hosts) override;
  bool isNews(const HostName& host) override;

  const Inventory& inventory() const override { return *inventory_; }
  void renewInventory() override { useInventory(sessions_.inventory()); }
  void useInventory(const std::shared_ptr<const Inventory>& inventory) override {
    earlier_inventories_.insert(std::exchange(inventory_, inventory));
  }
  ops::EventSink& events() override { return events_; }
  const CancelToken* cancel() const override { return cancel_; }
  size_t forks() const override { return kForks; }
  ops::Runtime& runtime() const override { return *sessions_.runtime().clock; }

 private:
  static constexpr size_t kForks = 16;

  struct Bulk {
    std::mutex dialing;
    Session session;
  };

  [[nodiscard]] Result<ops::HostConnection*> borrow(const HostName& host);

  SessionPool& sessions_;
  std::shared_ptr<const Inventory> inventory_;
  std::set<std::shared_ptr<const Inventory>> earlier_inventories_;
  ops::EventSink& events_;
  const CancelToken* const cancel_;

  std::mutex mutex_;
  std::set<Session> borrowed_;
  std::map<HostName, Bulk> bulk_;
  std::map<HostName, Error> lost_;
  std::set<HostName> reported_;
};

}  // namespace cctl::serve
