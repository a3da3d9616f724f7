#include "shim/supervise/socket_keeper.h"

namespace cctl::shim {
namespace {

// The accept loop of the ending program needs a moment to see its own shutdown.
constexpr Millis kListenAgainEvery{100};

}  // namespace

// A process can also end without a stop, so every change without one counts.
void SocketKeeper::onChange(const Generation& changed) {
  if (changed.spec().sockets.empty()) return;
  if (changed.runsProgram() && !changed.state().isEnding()) return;
  const GenerationId& id = changed.id();
  if (!changed.hasProcess())
    listenBeside(id);
  else if (!ending_.contains(id))
    ending_[id] = platform_.loop.after(kListenAgainEvery, [this, id] { listenBeside(id); });
}

void SocketKeeper::listenBeside(const GenerationId& ending) {
  for (const Generation* other : generations_.of(ending.ref)) {
    if (other->id() == ending || !other->runsProgram() || other->state().isEnding()) continue;
    for (const std::string& name : other->spec().sockets) {
      const Sockets::Key key{ending.ref, name};
      const int port = other->spec().ports.at(name);
      // The next start tries again, and reports a failure.
      if (platform_.sockets.portOf(key) == port) (void)platform_.sockets.listen(key, port);
    }
  }
  ending_.erase(ending);
  if (const Generation* still = generations_.find(ending); still && still->hasProcess())
    onChange(*still);
}

}  // namespace cctl::shim
