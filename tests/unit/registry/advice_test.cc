#include <doctest/doctest.h>

#include "registry/procedures.h"
#include "registry/seal.h"

namespace cctl::registry {
namespace {

TEST_CASE("members of two registries during a migration get the advice to resume it") {
  const auto member = [](const std::string& host, const std::string& cluster) {
    AcceptorReply reply;
    reply.membership = Membership{cluster, {1, 1}, {{{sealedName(host), host}}}, std::nullopt};
    return HostIdentity{host, reply};
  };
  const auto found = newestMembership({member("host1", "old"), member("host2", "new")});
  REQUIRE_FALSE(found);
  CHECK(found.error().message.ends_with("run it again"));
}

}  // namespace
}  // namespace cctl::registry
