#include "model/config/unset_keys.h"

#include <doctest/doctest.h>

#include "inventory_fixture.h"

namespace cctl {
namespace {

std::string unsetWith(const std::string& keys) {
  const MemoryFiles files(
      {{"inv/cluster.yaml", fixture::kCluster},
       {"inv/services/s.yaml", fixture::kManifest + keys},
       {"inv/services/db.yaml",
        "{service: db, place: {hosts: [host1]}, run: [db], ports: {a: auto}}"}});
  return fmt::format(
      "{}",
      fmt::join(unsetKeysOf(fixture::mustLoad(files).services.at(ServiceName("solver"))), " "));
}

TEST_CASE("a key is unset only if the manifest omits it, whatever its value") {
  CHECK(unsetWith("") == "restart.limit");
  CHECK(unsetWith("stateful: true\nconnect: {db: db}\nhealth: {live: {tcp: main}}") ==
        "connect.db.wait health.live health.start_timeout restart.limit");
  CHECK(unsetWith("stateful: true\nconnect: {db: {service: db, wait: 30s}}\n"
                  "health: {live: {tcp: main, timeout: 500ms}, start_timeout: 30s}\n"
                  "restart: {limit: 10 in 1m}")
            .empty());
  CHECK(unsetWith("health: {live: {notify: true}}\nrestart: {policy: never}").empty());
}

}  // namespace
}  // namespace cctl
