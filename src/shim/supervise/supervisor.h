// Answers the requests about the instances of this host.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "protocol/end_stop.h"
#include "protocol/instances.h"
#include "protocol/pre_stop.h"
#include "protocol/recheck.h"
#include "protocol/runs.h"
#include "shim/decide/generation_id.h"
#include "shim/os/ports.h"
#include "shim/os/running_instance.h"
#include "shim/persist/records.h"

namespace cctl::shim {

class Backups;
class BootWaits;
class Generation;
class Generations;
class Guests;
class LogFile;
class OrderedStop;
struct Platform;
class PortAllocator;
class Renderings;
class SocketKeeper;
class Storage;
class Takeover;

class Supervisor {
 public:
  template <typename T>
  using Done = std::function<void(Result<T>)>;

  // `platform` must outlive it.
  explicit Supervisor(const Platform& platform);
  ~Supervisor();

  // Adopts what lives, starts what should. Call once, with the state loaded.
  void resume();

  // Each is answered once its effect is durable; the callbacks come from the loop or at once.
  void allocate(const protocol::AllocateRequest& request, Done<protocol::AllocateReply> done);
  void prepare(const protocol::PrepareRequest& request, Done<protocol::Empty> done);
  void start(const protocol::StartRequest& request, Done<protocol::StartReply> done);
  void stop(const protocol::StopRequest& request, Done<protocol::StopReply> done);
  void restart(const protocol::RestartRequest& request, Done<protocol::StartReply> done);
  void signal(const protocol::SignalRequest& request, Done<protocol::Empty> done);
  protocol::EndStopReply endStop(const protocol::EndStopRequest& request);
  // The hook is killed once `asker` has expired.
  void preStop(const protocol::PreStopRequest& request, const std::weak_ptr<void>& asker, Done<protocol::Empty> done);
  void recheck(const protocol::RecheckRequest& request, Done<protocol::RecheckReply> done);
  // Starts a run of a scheduled job, and returns its start time.
  [[nodiscard]] Result<WallTime> runJob(const protocol::JobRunRequest& request);
  void reconfigure(const protocol::ReconfigureRequest& request,
                   Done<protocol::ReconfigureReply> done);
  void fence(const protocol::FenceRequest& request, Done<protocol::Empty> done);
  void forget(const protocol::ForgetRequest& request, Done<protocol::StopReply> done);
  [[nodiscard]] Result<protocol::GenerationSpec> generation(
      const protocol::GenerationRequest& request);
  // Without figures, it reads nothing from /proc or the disk about running instances.
  std::vector<protocol::InstanceStatus> status(const std::string& service,
                                               bool with_figures = true);
  // Of a generation that status() lists; otherwise it may be null.
  const protocol::GenerationSpec* specOf(const GenerationId& id) const;
  Backups& backups() { return *backups_; }
  Guests& guests() { return *guests_; }
  // Of the newest registry that this host has heard of by its names or orders; 0: of none.
  uint64_t incarnationHeardOf() const;
  // kLocked: the lock of this order was taken over. kBadInput: it comes of a registry that was
  // given up. Each order begins with it.
  [[nodiscard]] Result<void> fence(const std::string& service, const protocol::Caller& caller);
  // Removes a generation that is not the current one, if it is at rest.
  void discard(const GenerationId& id);
  // The instances stay desired, so a boot starts them. If `caller` is the host's shutdown, the exit
  // reports say so.
  void stopEverything(const protocol::Caller& caller, std::function<void()> done);
  // Ports of sockets that nobody is given any more come free.
  void releaseSockets();
  // A port of the pool that no generation has, for a new link.
  [[nodiscard]] Result<int> chooseLinkPort(PortPool pool);
  // Of the generations that run, are about to, or are what a boot starts.
  std::vector<protocol::Link> linksInUse() const;
  // Lines that services have begun are written as they are: no other supervisor will end them.
  void endLines();

  // A process of a service told of itself by sd_notify(3).
  void onNotification(int pid, const std::map<std::string, std::string>& said);
  // The instance that a process belongs to.
  std::optional<protocol::InstanceRef> instanceOf(int pid) const;

  // The log of an instance that this host knows; null otherwise.
  std::shared_ptr<LogFile> logOf(const protocol::InstanceRef& ref);
  // Of all generations that the host still has.
  std::vector<std::string> secretsOf(const protocol::InstanceRef& ref);

  // Whether a process of the generation that has these ports is ready; nullopt when the instance
  // has none such, or when only the registry can say whether it gets clients.
  std::optional<bool> isReady(const protocol::InstanceRef& ref,
                              const std::map<std::string, int>& ports) const;

  using Running = RunningInstance;
  std::vector<Running> running() const;

 private:
  [[nodiscard]] Result<InstanceRecord*> admit(const protocol::InstanceRef& ref,
                                              const protocol::Caller& caller);
  [[nodiscard]] Result<Generation*> admitStart(const protocol::StartRequest& request);
  [[nodiscard]] Result<void> setHandover(InstanceRecord& instance, bool in_handover);
  void clearHold(const GenerationId& id);
  Generation* generationOf(int pid) const;  // may be null

  const Platform& platform_;
  Storage& storage_;
  const std::unique_ptr<Generations> generations_;
  const std::unique_ptr<Guests> guests_;
  const std::unique_ptr<BootWaits> boot_waits_;
  const std::unique_ptr<Takeover> takeover_;
  const std::unique_ptr<PortAllocator> ports_;
  const std::unique_ptr<Renderings> renderings_;
  const std::unique_ptr<Backups> backups_;
  const std::unique_ptr<SocketKeeper> socket_keeper_;
  std::vector<std::unique_ptr<OrderedStop>> shutdowns_;
};

}  // namespace cctl::shim
