#include <doctest/doctest.h>
#include "inventory_fixture.h"

namespace cctl {

TEST_CASE("backup: settings that could not bring the data back are rejected") {
  const std::string image = "stateful: true\nimage: true\n";
  const std::string volumes = image + "volumes: {a: /a, b: /b}\n";
  const std::pair<std::string, const char*> cases[] = {
      {"run: [a]\nbackup: true", "needs a stateful service"},
      {image + "backup: true", "no `volumes`"},
      {volumes + "backup: {dump: [a], volume: a}", "both dump and load"},
      {volumes + "backup: {dump: [a], load: [b]}", "which volume"},
      {volumes + "backup: {dump: [a], load: [b], volume: c}", "no volume \"c\""},
      {volumes + "backup: {keep: 12h}", "a number of days"},
      {volumes + "backup: {schedule: 0 0 30 2 *}", "never comes"},
      {volumes + "backup: {check: false}", "neither `never` nor a schedule"},
      {volumes + "backup: {verify: 0 0 30 2 *}", "never comes"},
      {volumes + "backup: true", "there is no repository"}};
  for (const auto& one : cases) {
    const std::string found =
        fixture::manifestProblems("service: s\nplace: {hosts: [host1]}\n" + one.first);
    CHECK_MESSAGE(found.contains(one.second), found);
  }
}

}  // namespace cctl
