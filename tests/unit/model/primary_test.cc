#include <doctest/doctest.h>
#include "inventory_fixture.h"

namespace cctl {

TEST_CASE("primary: keys that do not fit it are rejected") {
  const auto rejects = [](const std::string& keys, const char* text) {
    const std::string found = fixture::manifestProblems(
        "service: s\nplace: {hosts: [host1]}\nrun: [a]\nprimary: {http: \"api:/primary\"}\n" +
        keys);
    CHECK_MESSAGE(found.contains(text), found);
  };
  for (const char* text :
       {"has no port \"api\"", "needs a stateful service", "needs `health.ready`"})
    rejects("", text);
  rejects("ports: {api: {port: 8008, local: true}}", "cannot probe");
  rejects("upgrade: {batch: 50%}", "one at a time");
  rejects("health: {ready: {tcp: api, interval: 1s}}", "interval does not apply");
  rejects("backup: true", "must be a dump");
  rejects("backup: {dump: [a], load: [b], verify: \"@weekly\"}", "cannot run alone");
}

}  // namespace cctl
