#include "shim/data/data_notes.h"

#include "model/core/host_paths.h"
#include "shim/data/data_identity.h"
#include "support.h"

namespace cctl::shim {
namespace {

TEST_CASE("data notes: another directory is the instance's data only if it has files") {
  const TempDir root;
  const protocol::InstanceRef db{"db", 0};
  const std::string dir = paths::dataDir(root.path(), "db", 0);
  const auto absent = [&] { return describeAbsentData(root.path(), db); };
  CHECK(absent() == "");
  REQUIRE(noteData(root.path(), db));
  CHECK(absent() == "");
  REQUIRE(::rename(dir.c_str(), (root / "away").c_str()) == 0);
  CHECK(absent() == dir + " is missing");
  REQUIRE(makeDirs(dir + "/lost+found"));
  CHECK(absent().starts_with(dir + " is empty"));

  SUBCASE("restored") { REQUIRE(replaceFile(dir + "/rows", "1", 0600)); }
  SUBCASE("accepted") { REQUIRE(noteData(root.path(), db)); }
  CHECK(absent() == "");
}

TEST_CASE("data notes: a damaged note does not let an empty directory pass") {
  const TempDir root;
  REQUIRE(noteData(root.path(), {"db", 0}));
  for (const char* damaged : {"", "[]", R"({"inode":"x"})", R"({"format":2})"}) {
    REQUIRE(replaceFile(paths::dataNoteFile(root.path(), "db", 0), damaged, 0600));
    CHECK(describeAbsentData(root.path(), {"db", 0}) != "");
  }
}

TEST_CASE("data notes: a reused inode and the files below a mount point are not the data") {
  CHECK(whyNotOwnData({2, 100, false}, {2, 200, false}, false) != "");
  CHECK(whyNotOwnData({2, 100, true}, {7, 50, false}, true) != "");
  CHECK(whyNotOwnData({7, 50, false}, {2, 100, true}, true) == "");
}

}  // namespace
}  // namespace cctl::shim
