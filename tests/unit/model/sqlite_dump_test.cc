#include "model/core/sqlite_dump.h"

#include <doctest/doctest.h>

namespace cctl {

TEST_CASE("a SQLite dump is one that can save nothing else") {
  CHECK(isSqliteDump({"/usr/bin/sqlite3", "app.db", ".dump"}));
  CHECK(isSqliteDump({"sh", "-c", "sqlite3 \"$DB\" .dump|gzip"}));
  CHECK_FALSE(isSqliteDump({"sh", "-c", "sqlite3 db '.backup copy';tar c copy uploads"}));
  CHECK_FALSE(isSqliteDump({"python3", "-c", "import sqlite3"}));
  CHECK_FALSE(isSqliteDump({"bin/save", "db.sqlite3"}));
}

TEST_CASE("a dump names a file by a path, a URI or a variable") {
  const std::map<std::string, std::string> env{{"DB", "/data/app.db"}, {"JOBS", "/data/queue.db"}};
  for (const char* argument : {"app.db", "/my data/app.db", "file:app.db?mode=ro", "\"${DB}\""}) {
    CAPTURE(argument);
    CHECK(dumpNamesFile({"sqlite3", argument, ".dump"}, env, "/app.db"));
    for (const char* other : {"/queue.db", "/db", "/old/app.db"})
      CHECK_FALSE(dumpNamesFile({"sqlite3", argument, ".dump"}, env, other));
  }
}

}  // namespace cctl
