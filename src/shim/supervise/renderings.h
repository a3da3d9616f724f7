// Writes, checks, replaces and reloads the rendered files of generations.
//
// A generation runs one `check`, `reload` or `pre_stop` command at a time. Requests for it wait
// meanwhile, so that renderings take effect in the order of their arrival.
#pragma once

#include "protocol/pre_stop.h"
#include "shim/supervise/generations.h"
#include "shim/supervise/requests.h"

namespace cctl::shim {

class Renderings {
 public:
  // Both must outlive it.
  Renderings(const Platform& platform, Generations& generations)
      : platform_(platform), storage_(platform.storage), generations_(generations) {}

  void prepare(const protocol::PrepareRequest& request, ReplyTo<protocol::Empty> done);
  void reconfigure(const protocol::ReconfigureRequest& request,
                   ReplyTo<protocol::ReconfigureReply> done);
  // Checks the new rendering and puts it in force. `done` gets the previous one.
  void rewrite(protocol::ReconfigureRequest request, ReplyTo<protocol::GenerationSpec> done);
  // The generation must not be busy.
  void reload(const GenerationId& id, int default_signal, ReplyTo<void> done);
  void preStop(const protocol::PreStopRequest& request, const std::weak_ptr<void>& asker,
               ReplyTo<protocol::Empty> done);
  // If a command of the generation runs, calls `retry` after it and returns true.
  bool deferWhileBusy(const GenerationId& id, std::function<void()> retry);

 private:
  struct Busy {
    std::unique_ptr<Command> command;
    std::vector<std::function<void()>> deferred;
    Timer asker_check;
  };

  void setBusy(const GenerationId& id, std::unique_ptr<Command> command);
  Command::Done afterCommand(const protocol::GenerationSpec& spec,
                             const protocol::TimedCommand& command, ReplyTo<void> done);
  void check(const protocol::GenerationSpec& spec, Driver::Files files, ReplyTo<void> done);
  void checkAndTry(const protocol::ReconfigureRequest& request,
                   const protocol::GenerationSpec& after, const ReplyTo<std::string>& done);
  void endBusyWithout(const GenerationId& id, const std::weak_ptr<void>& asker);
  void endBusy(const GenerationId& id, const std::function<void()>& answer);
  [[nodiscard]] Result<GenerationRecord*> writeAllocated(const protocol::PrepareRequest& request);
  [[nodiscard]] Result<protocol::GenerationSpec> renderingFor(
      const protocol::ReconfigureRequest& request);
  [[nodiscard]] Result<void> putInForce(const protocol::GenerationSpec& spec);

  const Platform& platform_;
  Storage& storage_;
  Generations& generations_;
  std::map<GenerationId, Busy> busy_;
};

}  // namespace cctl::shim
