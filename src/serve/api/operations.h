// The changes that were requested through the API. Each runs on its own thread, independently of
// the request. Other masters know the recent ones by their records.
#pragma once

#include <deque>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <thread>
#include <vector>

#include "base/digest.h"
#include "serve/api/change_feed.h"
#include "serve/api/command_runner.h"
#include "serve/api/operation_records.h"
#include "serve/core/cluster_access.h"

namespace cctl::serve {

Json progressJson(const ops::OpEvent& event, uint64_t number);
ops::OpEvent eventOfProgress(const Json& entry);

struct ActionRequest {
  CommandCall command;
  std::vector<std::string> services{};  // it is about these or about the host, if any
  std::string host{};
  std::string token{};
  std::string idempotency_key{};  // may be empty
  bool is_exclusive = false;      // the key counts on all masters, so it starts only with a quorum
  std::string basis{};            // of the dry run that it confirms; see action_basis.h
  std::function<void(const std::string& why)> on_refusal{};  // by the command itself

  std::string service() const { return services.size() == 1 ? services.front() : ""; }
};

struct OperationReach {
  std::vector<std::string> services;
  std::string token;  // that has started it
};

// Thread-safe.
class ApiOperation final : private ops::EventSink {
 public:
  static constexpr size_t kProgressKept = 1'000;

  // Starts it. The references must outlive this.
  ApiOperation(std::string id, std::string owner, ActionRequest request, ClusterAccess& cluster,
               CommandRunner& runner, ChangeFeed& feed);
  ~ApiOperation() override;

  const std::string& id() const { return id_; }
  const ActionRequest& request() const { return request_; }
  bool hasEnded() const;
  // Is set at the next progress entry, and at the end; null after that. Take it before reading.
  std::shared_ptr<const CancelToken> next();
  void cancel(const std::string& token = "");  // the one that has asked for it

  Json summaryJson() const;                 // without progress and result
  Json fullJson(uint64_t after = 0) const;  // with the progress entries after that number

 private:
  struct Ending {
    WallTime at{};
    int exit = 0;
    std::optional<std::string> error;
    JsonText result;
    std::string output;             // for a client's terminal
    std::optional<Code> unprinted;  // of an error that is not in the output
    CommandVerdict verdict{};
    std::vector<std::string> waivers{};
    std::string basis{};    // of a dry run
    bool is_stale = false;  // the request's basis no longer holds
  };
  void onEvent(const ops::OpEvent& event) override;
  void run(ClusterAccess& cluster, CommandRunner& runner);
  Ending runCommand(ClusterAccess& cluster, CommandRunner& runner);
  bool wouldGoAhead(CommandRunner& runner, const CommandCall& dry_run);
  void record(ClusterAccess& cluster, const std::optional<Ending>& ending);
  // These two need the mutex.
  Json describe(const std::optional<Ending>& ending) const;
  Json describeFully(const std::optional<Ending>& ending, uint64_t after) const;

  const std::string id_;
  const std::string owner_;
  const ActionRequest request_;
  const WallTime began_;
  ChangeFeed& feed_;
  Broadcast changed_;

  mutable std::mutex mutex_;  // guards these five
  // Empty after the end, so that a finished operation keeps no descriptor.
  std::optional<CancelToken> cancel_{std::in_place};
  std::deque<JsonText> progress_;
  uint64_t progress_count_ = 0;
  std::optional<Ending> ending_;
  std::string interrupted_by_;

  std::thread thread_;
};

// Thread-safe.
class Operations {
 public:
  static constexpr size_t kMostRunning = 32;
  static constexpr size_t kKept = 200;

  Operations(ClusterAccess& cluster, CommandRunner& runner, ChangeFeed& feed)
      : cluster_(cluster), runner_(runner), feed_(feed) {}
  // Interrupts all operations, and waits for them.
  ~Operations();

  // Returns its id, or that of the earlier operation with the same token and idempotency key.
  // kConflict if that one's command differs. nullopt: too many operations are running.
  [[nodiscard]] Result<std::optional<std::string>> start(ActionRequest request);
  std::vector<std::shared_ptr<ApiOperation>> newestFirst() const;  // of this master

  // These take the operation of any master.
  [[nodiscard]] Result<OperationReach> reachOf(const std::string& id) const;
  [[nodiscard]] Result<void> cancel(const std::string& id, const std::string& token);
  // Waits for its end, or for a progress entry after the number `after`, and omits the earlier
  // ones. kUnknownOutcome if its master has stopped reporting.
  [[nodiscard]] Result<Json> await(const std::string& id, std::optional<uint64_t> after,
                                   Deadline deadline, const CancelToken& gone) const;

 private:
  std::shared_ptr<ApiOperation> findOwn(const std::string& id) const;

  const std::string owner_ = randomHex(8);
  ClusterAccess& cluster_;
  CommandRunner& runner_;
  ChangeFeed& feed_;
  std::mutex starting_;  // lets one start() run at a time
  mutable std::mutex mutex_;
  std::vector<std::shared_ptr<ApiOperation>> all_;  // oldest first
};

}  // namespace cctl::serve
