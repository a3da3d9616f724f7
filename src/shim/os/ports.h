// Ports that a service can bind: on 0.0.0.0 and on ::, since it may choose either.
#pragma once

#include <functional>
#include <map>
#include <random>
#include <set>
#include <string>
#include <vector>

#include "base/result.h"
#include "protocol/instances.h"

namespace cctl::shim {

enum class PortTest {
  kUnused,    // nothing at all holds it: not a connection on its way out either
  kBindable,  // a server that sets SO_REUSEADDR could bind it: connections of a listener that is
              // gone may linger, a living listener may not
  kUdp,       // no UDP socket is bound to it
};

bool portFree(int port, PortTest test);

// Those of `ports` that another process holds, by name.
std::vector<std::string> takenPorts(const std::map<std::string, int>& ports,
                                    const std::vector<std::string>& udp_names = {});

struct PortPool {
  int low = 0;
  int high = 0;
};

// Ports that are spoken for, whether somebody listens on them now or not.
struct ReservedPorts {
  std::set<int> others;  // of other instances on this host, older generations included
  std::set<int> own;     // of older generations of the same instance
  std::set<int> avoid;   // that the client asked to avoid
  // Of `others`, those of generations that run or may start by themselves, and whose they are.
  std::map<int, std::string> in_use;
  // Of both, those of generations at rest that nothing goes back to: taken when no other is free.
  std::set<int> spare;
};

// Chooses at random within the pool, so that the port of something that just ended is not handed
// to the next comer. A fixed port must be bindable, unless an older generation of the same instance
// has it, which stops first; one that is chosen is used by nobody at all, where there are such.
// kFailed when there is none.
class PortChooser {
 public:
  using IsFree = std::function<bool(int port, PortTest test)>;
  explicit PortChooser(IsFree is_free, unsigned seed = std::random_device{}());

  [[nodiscard]] Result<std::map<std::string, int>> choose(
      const std::vector<protocol::PortWish>& wishes, PortPool pool, const ReservedPorts& reserved);

 private:
  [[nodiscard]] Result<void> checkFixed(const protocol::PortWish& wish,
                                        const ReservedPorts& reserved) const;
  [[nodiscard]] Result<int> chooseOne(PortPool pool, const std::set<int>& avoid,
                                      const std::set<int>& spare);

  IsFree is_free_;
  std::mt19937 random_;
};

}  // namespace cctl::shim
