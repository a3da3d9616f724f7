#include "shim/decide/repeated_check.h"

#include <utility>

namespace cctl::shim {

protocol::FailingCheck afterFailedCheck(const std::optional<protocol::FailingCheck>& before,
                                        std::string answer, Millis interval, WallTime now) {
  if (before && before->isLapse()) return *before;
  return {.failures = before ? before->failures + 1 : 1,
          .answer = answer.empty() ? "no answer" : std::move(answer),
          .since = before ? before->since : now,
          .interval = interval};
}

}  // namespace cctl::shim
