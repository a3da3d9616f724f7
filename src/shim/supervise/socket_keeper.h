// Keeps a passed socket listening for one generation while another one ends.
//
// A program may call shutdown(2) on its socket to wake its accept loop. The generations of an
// instance share that socket, so it then stops listening for all of them.
#pragma once

#include <map>

#include "shim/supervise/generations.h"

namespace cctl::shim {

class SocketKeeper {
 public:
  // Both must outlive it.
  SocketKeeper(const Platform& platform, const Generations& generations)
      : platform_(platform), generations_(generations) {}

  void onChange(const Generation& changed);

 private:
  void listenBeside(const GenerationId& ending);

  const Platform& platform_;
  const Generations& generations_;
  std::map<GenerationId, Timer> ending_;
};

}  // namespace cctl::shim
