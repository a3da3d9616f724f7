// Shares a bounded number of connections among the services of a host. The last tenth is kept for
// those that hold less than a tenth, so one that leaks connections cannot shut out the others.
// Pure.
#pragma once

#include <cstddef>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "base/clock.h"

namespace cctl::shim {

// Whether it depends on the service. Until then, nobody has to count what each holds.
inline bool isBudgetTight(size_t used, size_t most) { return used >= most - most / 10; }

struct Shortage {
  std::string largest_user;
  size_t held = 0;  // by that one
  size_t most = 0;
};

// Set if `asker` gets no further connection. `held` has the open ones by service.
std::optional<Shortage> findShortage(const std::map<std::string, size_t>& held,
                                     const std::string& asker, size_t most);

// The last refusal, which stays a warning for some minutes.
class LastShortage {
 public:
  void note(Shortage shortage, SteadyTime now);
  // Empty if there was none lately. `what` is such as "the links".
  std::string describe(std::string_view what, SteadyTime now) const;

 private:
  std::optional<Shortage> shortage_;
  SteadyTime at_{};
};

}  // namespace cctl::shim
