#include "shim/backup/error_lines.h"

#include <doctest/doctest.h>

namespace cctl::shim {

TEST_CASE("a failed load shows its cause, however long the statement is") {
  CHECK(chooseErrorLines("NOTICE: skipping\npsql: ERROR:  no such type\n1\n2\n3\n\n4\n5\n6\n") ==
        "psql: ERROR:  no such type | 2 | 3 | 4 | 5 | 6");
  CHECK(chooseErrorLines("pg_dump: error: denied\n") == "pg_dump: error: denied");
  CHECK(chooseErrorLines("\n").empty());
}

}  // namespace cctl::shim
