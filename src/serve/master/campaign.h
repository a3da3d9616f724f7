// Runs the election against the registry, on a thread of its own.
#pragma once

#include <atomic>
#include <functional>
#include <memory>
#include <mutex>

#include "base/cancel.h"
#include "serve/core/master_runtime.h"
#include "serve/decide/election.h"

namespace cctl::serve {

// One period of leadership. Its token is cancelled when it ends.
struct Term {
  uint64_t number = 0;
  CancelToken cancel;
};

struct CampaignState {
  std::string leader{};
  uint64_t term = 0;
  bool leads = false;
  std::string problem{};  // why the registry did not answer; empty: it did
  bool operator==(const CampaignState&) const = default;
};

// Thread-safe.
class Campaign {
 public:
  using OnChange = std::function<void(const CampaignState& before, const CampaignState& now)>;

  Campaign(registry::Registers& registers, const std::string& name, const MasterRuntime& runtime);
  ~Campaign() { resign(); }

  // `on_change` runs on the campaign's thread.
  void start(OnChange on_change);
  // The master's loop calls this at every turn. A master whose loop hangs must not keep the lease.
  void noteAlive();
  // Null unless this master leads at this moment.
  std::shared_ptr<Term> term() const;
  // Ends the campaign and frees the lease, so that another master takes over at once.
  void resign();

 private:
  void turn(const CampaignState& before);
  [[nodiscard]] Result<void> step();
  [[nodiscard]] Result<void> place(const Election::Bid& bid);
  CampaignState settle(const Result<void>& stepped);

  registry::Registers& registers_;
  const MasterRuntime& runtime_;
  OnChange on_change_;
  std::atomic<bool> has_resigned_{false};
  std::atomic<Millis> alive_at_{Millis(0)};
  mutable std::mutex mutex_;
  Election election_;
  std::shared_ptr<Term> term_;
  const std::unique_ptr<Jobs> turns_ = runtime_.make_jobs({1});
};

}  // namespace cctl::serve
