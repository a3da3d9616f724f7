// What the answer of a host says about its shim: that there is none, or that it is outdated.
#include "base/build.h"
#include "ops/fleet/fleet.h"

namespace cctl::ops {

bool hasNoShim(const Error& error) { return error.cause == Cause::kShimAbsent; }

bool isOlderShim(const protocol::HelloReply& hello) {
  return Build{hello.version, hello.commit_time} < thisBuild();
}

}  // namespace cctl::ops
