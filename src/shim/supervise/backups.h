// Starts the backups of this host, on schedule and on request, and records their results.
#pragma once

#include <deque>
#include "shim/supervise/backup_run.h"
#include "shim/supervise/requests.h"

namespace cctl::shim {

class Backups {
 public:
  // Both must outlive it.
  Backups(const Platform& platform, Generations& generations)
      : platform_(platform), generations_(generations) {}

  void onChange(const Generation& generation);
  void beforeCommand(const protocol::InstanceRef& ref);
  void request(const protocol::BackupRequest& request, ReplyTo<protocol::BackupReply> done);

  // Of a current generation that has backups.
  protocol::BackupStatus status(const Generation& generation);
  protocol::BackupProgress progress(const protocol::InstanceRef& ref) const;

 private:
  struct Waiter {
    protocol::BackupRequest request;
    ReplyTo<protocol::BackupReply> done;
  };
  struct Instance {
    protocol::BackupRecord record;
    protocol::BackupRecord stored;  // differs from `record` while the disk is full
    std::deque<Waiter> waiting;     // the first owns `run`, unless that is a scheduled one
    std::unique_ptr<BackupRun> run;
    Timer timer;
  };

  Instance& instanceOf(const protocol::InstanceRef& ref);
  Generation* currentOf(const protocol::InstanceRef& ref) const;
  void updateIn(const protocol::InstanceRef& ref, Millis delay);
  void update(protocol::InstanceRef ref);
  void answerWithoutRun(const protocol::InstanceRef& ref, const Generation* current);
  void begin(const Generation& generation);
  void finish(const protocol::InstanceRef& ref);
  void change(const protocol::InstanceRef& ref, const BackupTools::Edit& edit);

  const Platform& platform_;
  Generations& generations_;
  std::map<protocol::InstanceRef, Instance> instances_;
};

}  // namespace cctl::shim
