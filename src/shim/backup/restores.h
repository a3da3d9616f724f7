// The restores of this host. Each either completes or is undone, whatever becomes of its client.
//
//   files    fetch unless that is done, set the data aside, move the files in, complete
//   a dump   set the data aside, start a generation that no client knows, load, stop it, complete
#pragma once

#include "protocol/backups.h"
#include "protocol/generation_spec.h"
#include "shim/backup/process.h"
#include "shim/backup/restore_preparations.h"
#include "shim/os/workers.h"
#include "shim/supervise/supervisor.h"

namespace cctl::shim {

struct Host;

class Restores {
 public:
  using Undone = std::function<void(const Result<void>&)>;

  // Both must outlive it.
  Restores(Host& host, Supervisor& supervisor) : host_(host), supervisor_(supervisor) {}

  // Call it once the supervisor has resumed.
  void undoInterrupted();

  // The caller has checked the request's token. The restore is undone once `client` has expired.
  void begin(const protocol::RestoreRequest& request, std::weak_ptr<void> client,
             Supervisor::Done<protocol::RestoreReply> done);
  // Ends an incomplete restore. The instance stays stopped.
  void undo(const protocol::InstanceRef& ref, Undone done);

  protocol::BackupProgress progress(const protocol::InstanceRef& ref) const;
  RestorePreparations& preparations() { return preparations_; }

 private:
  struct Restore {
    protocol::RestoreRequest request;
    protocol::GenerationSpec spec;
    std::weak_ptr<void> client;
    Supervisor::Done<protocol::RestoreReply> done;
    std::string stage{};
    std::string load_outcome{};  // encoded
    ByteCounter counter = makeSharedNumber();
    std::shared_ptr<ScratchDir> fetched{};
    std::unique_ptr<Worker> worker{};
    Timer client_check{};
    std::shared_ptr<void> guests_stopped{};
  };
  struct Undo {
    std::vector<Undone> waiting;
    std::optional<Worker> worker;
    Timer retry;
  };

  // A callback that continues with `next`, unless its result is an error or the restore has ended.
  template <typename T>
  auto then(Restore& restore, void (Restores::*next)(Restore&, const T&));

  void watchClient(Restore& restore);
  void stopGuests(Restore& restore, const protocol::StopReply& /*stopped*/);
  void replace(Restore& restore);
  void startEmpty(Restore& restore, const std::string& /*replaced*/);
  void load(Restore& restore, const protocol::StartReply& started);
  void stopLoaded(Restore& restore, const std::string& outcome);
  void complete(Restore& restore, const protocol::StopReply& stopped);
  void answer(Restore& restore, const std::string& reply);
  void failWith(Restore& restore, const Error& error);
  void onUndone(const protocol::InstanceRef& ref, const Result<void>& result);
  void stop(const protocol::InstanceRef& ref, const protocol::Caller& caller,
            Supervisor::Done<protocol::StopReply> done);

  Host& host_;
  Supervisor& supervisor_;
  RestorePreparations preparations_{host_};
  std::map<protocol::InstanceRef, std::shared_ptr<Restore>> restores_;
  std::map<protocol::InstanceRef, Undo> undos_;
};

}  // namespace cctl::shim
