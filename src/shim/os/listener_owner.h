// Finds out whether a probe would reach a process other than the service.
#pragma once

#include <functional>
#include <vector>

namespace cctl::shim {

enum class ListenerOwner {
  kInstance,  // or nothing listens
  kAnother,   // another instance, or a process that is older than this one
  kUnknown,   // such as the proxy that a container engine has started on the program's behalf
};

// Who listens on the TCP port in the network of `main`. `processes` lists those of its instance,
// and is called only if that is needed.
ListenerOwner listenerOwnerOf(int port, int main,
                              const std::function<std::vector<int>()>& processes);

}  // namespace cctl::shim
