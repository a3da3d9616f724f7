// The steps of a restore into a running primary:
//
//   read the dump, save the present data, load the dump; after a failure, load the saved data
//
// The saved snapshot is in a later epoch than any member. So if the run is cut off, no member can
// back up half a restore.
#pragma once

#include "protocol/backups.h"
#include "shim/supervise/backup_tools.h"
#include "shim/supervise/generation.h"

namespace cctl::shim {

class LoadRun {
 public:
  // `platform` must outlive it, and the generation must be ready. `on_end` must not destroy it.
  LoadRun(const Platform& platform, const Generation& generation, protocol::LoadRequest request,
          protocol::BackupRecord record, std::function<void()> on_end);

  // Call it after each change of the instance. `primary` is null unless it is a ready primary.
  void follow(const Generation* primary);

  const std::optional<Result<protocol::LoadReply>>& outcome() const { return outcome_; }
  protocol::BackupProgress progress() const { return {stage_, task_ ? task_->bytesSoFar() : 0}; }
  // Once it has ended.
  void note(protocol::BackupRecord& record) const;
  protocol::Event event() const;

 private:
  enum class Stage { kRead, kSave, kLoad, kLoadBack };

  void run(Stage stage);
  void onStep(const Result<BackupFindings>& found);
  void failWith(const std::string& why, bool can_load_back);
  void end(Result<protocol::LoadReply> outcome);

  const Platform& platform_;
  const protocol::GenerationSpec spec_;
  const ProcessRecord process_;
  const protocol::LoadRequest request_;
  const std::function<void()> on_end_;
  BackupSnapshot saved_;
  Stage step_ = Stage::kRead;
  std::string stage_;
  protocol::LoadReply reply_;
  std::optional<Result<protocol::LoadReply>> outcome_;
  std::unique_ptr<BackupTask> task_;
};

}  // namespace cctl::shim
