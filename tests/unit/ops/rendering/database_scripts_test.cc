// The built-in scripts of `backup.database` differ between builds.
#include "model/core/database_scripts.h"

#include <doctest/doctest.h>

#include "ops/core/difference.h"
#include "protocol/generation_spec.h"

namespace cctl::ops::database_scripts_test {
namespace {

TEST_CASE("another build's built-in script is no change, unlike an edit") {
  protocol::GenerationSpec running;
  running.backup = protocol::BackupSpec{.dump = {"old"}, .load = {"old"}, .is_built_in = true};
  protocol::GenerationSpec fresh = running;
  fresh.backup->dump = fresh.backup->load = {"new"};
  CHECK(differenceOf(running, fresh).empty());

  SUBCASE("another database") { fresh.backup->digest = "other"; }
  SUBCASE("the manifest's own commands") {
    running.backup->is_built_in = fresh.backup->is_built_in = false;
  }
  CHECK(differenceOf(running, fresh).isUpdate());
}

TEST_CASE("an earlier release's script is replaced, and keeps its port") {
  const auto scripts = currentScriptsFor(
      "export MYSQL_TCP_PORT=3401\nset -- -uroot\nexec mariadb-dump \"$@\" --all-databases", false);
  REQUIRE(scripts);
  const DatabaseScripts expected =
      findDatabaseKind("mariadb")->scripts("export MYSQL_TCP_PORT=3401", false);
  CHECK(scripts->dump == expected.dump);
  CHECK(scripts->load == expected.load);

  const DatabaseScripts postgres = findDatabaseKind("postgres")->scripts("", true);
  CHECK(currentScriptsFor(postgres.dump, true).value_or(DatabaseScripts()).load == postgres.load);
  CHECK_FALSE(currentScriptsFor("\nexec mongodump --archive", false));
}

}  // namespace
}  // namespace cctl::ops::database_scripts_test
