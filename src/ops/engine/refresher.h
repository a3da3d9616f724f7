// Gives one dependent service its new config, and reloads or restarts it in batches.
#pragma once

#include <mutex>
#include "ops/engine/dependent_view.h"

namespace cctl::ops {

// Whether this error says nothing against the dependent service itself.
bool waitsForNext(Code code);

class Refresher : private DependentView {
 public:
  // A restart changes this service's own endpoints; `hook` passes that on to its dependents.
  Refresher(const DependentView& view, DependentHook hook) : DependentView(view), hook_(hook) {}

  // Those that were found to be behind go to `found`.
  Result<void> run(std::vector<InstanceId>& found, bool dry_run);
  bool isUnrenderable() const { return is_unrenderable_; }
  // For people, when run() failed.
  std::string describe(const Error& error) const;

 private:
  void warnOfEmptyLists(const std::vector<Stale>& stale);

  // How long to wait for another operation's lock.
  Millis patience() const;
  Result<void> afterLocking(std::vector<Stale>& stale, const Lease& lease);
  Result<void> underLock(std::vector<Stale>& stale, const Lease& lease);
  bool sparesOthers(const Error& error) const;
  static bool isLostOne(const Stale& one);
  // Where one that had served does not become ready with these endpoints, the rest goes on with the
  // old ones until it does.
  Result<void> checkAccepted(const std::vector<Stale>& stale);
  // Waits for kAccepted at most, and only while all of them are ready.
  Result<bool> staysReady(const Placement& placement);
  // nullopt: one of them is not.
  std::optional<Millis> allReadyFor(const Placement& placement);
  // What a person stopped gets its files, and stays stopped.
  Result<void> leaveStopped(std::vector<Stale>& stale, const Lease* lease);
  // Without the lock (null) nothing is started: whoever has it may be starting another generation.
  // Where the host of one is lost, the others follow all the same; that is the error then.
  Result<void> inBatches(const std::vector<Stale>& stale, const Lease* lease);
  // Another of it does not start, perhaps for these very endpoints, now or since an earlier change.
  Result<void> checkOthersServe(const std::vector<Stale>& batch);
  // Those that are to run, on hosts that can be asked.
  std::set<InstanceId> othersToServe(const std::set<InstanceId>& batch);
  static std::set<InstanceId> idsOf(const std::vector<Stale>& batch);
  static std::vector<std::string> namesOf(const std::set<InstanceId>& ids);
  Result<void> reloadBatch(const std::vector<Stale>& batch, const Lease* lease);
  Result<void> reload(const Stale& one, const Lease* lease);
  Result<void> replace(const Stale& one, OnChange action, const Lease* lease);
  std::string_view endpointsText() const;
  void isBehindNoMore(const InstanceId& id);
  bool hadRefused(const Stale& one) const;
  Result<void> refusing(const Stale& one, Result<void> done);
  // Until they run with these, or are tried with others, the rest keeps what it has: see
  // checkAccepted(). Where all others have these, nothing speaks against them.
  Result<void> refuseEndpoints();
  // By these, which may not be all that had refused some.
  Result<void> acceptEndpoints(const std::vector<Stale>& batch);
  // One that SIGHUP ended is started again by its shim: that is waited for, too. Many read their
  // files only some moments after the signal: it must stay as it is for a while.
  Result<void> awaitReady(const Stale& one);
  Result<void> restartBatch(const std::vector<Stale>& batch, const Lease& lease);
  Result<void> withdraw(Publisher& publisher, const std::vector<Stale>& batch);
  static std::string lastWords(const protocol::StartReply& reply);
  // Files and restart in one request: between two it would run with what its files no longer say.
  Result<void> startAgain(const Stale& one, const Lease& lease);
  Result<void> restart(const Stale& one, const Lease& lease);
  // For reasons of its own: it speaks against nothing, and holds no other back.
  Result<void> staysDown(const Stale& one, const Result<void>& why);
  // All of a batch at once; the first failure is the batch's.
  Result<void> each(const std::vector<Stale>& batch,
                    const std::function<Result<void>(const Stale&)>& work);

  DependentHook hook_;
  std::mutex mutex_;
  std::set<InstanceId> down_;  // not ready after the restart; guarded by mutex_
  std::set<int> refusing_;     // that had served, and do not stay ready; likewise
  // That have the old files still; nullopt until it is known which. Guarded by mutex_ while others
  // work.
  std::optional<std::set<InstanceId>> left_;
};

}  // namespace cctl::ops
