// Data that an ordinary step could lose: in a writable layer, a shifted volume or an empty
// snapshot.
#include <doctest/doctest.h>
#include <unistd.h>

#include <algorithm>
#include <random>

#include "base/file.h"
#include "base/temp_dir.h"
#include "shim/container/layer_copies.h"
#include "shim/container/layer_scan.h"
#include "shim/decide/layer_bounds.h"
#include "shim/decide/proof_rules.h"
#include "shim/storage/compare.h"

namespace cctl::shim {
namespace {

TEST_CASE("layers: databases, their journals and uploads are set aside, and no link") {
  const auto root = cctl::TempDir::create("layers").value();
  const std::string dir = root.path() + "/containers/ended", app = dir + "/upper/app/";
  std::string database = "SQLite format 3";
  database.resize(4096);
  database[16] = 4;  // pages of 1 KiB
  database[39] = 3;  // are free
  REQUIRE(makeDirs(app));
  REQUIRE(writeLayerNote(dir, encodeLayerNote({.owner = "blog/0", .spec = "abc"})));
  for (const std::string& path : {app + "rows", root.path() + "/outside"})
    REQUIRE(replaceFile(path, database));
  for (const char* name : {"rows-wal", "upload", "../log.sqlite3"})
    REQUIRE(replaceFile(app + name, "text"));
  for (const char* name : {"link", "rows-journal"})
    REQUIRE(::symlink((root.path() + "/outside").c_str(), (app + name).c_str()) == 0);
  REQUIRE(::symlink(root.path().c_str(), (app + "up").c_str()) == 0);
  for (int i = 0; i < 2; ++i) REQUIRE(setDatabasesAside(root.path(), dir));
  const std::string copy = newestLayerCopy(root.path(), "blog/0");
  CHECK(listDir(copy + "/app") == std::vector<std::string>{"rows", "rows-wal", "upload"});
  CHECK(listDir(copy) == std::vector<std::string>{"app"});
  CHECK(findDatabases(copy).at(0).unused_bytes == 3 * 1024 + 4);
  CHECK(specOfLayerCopy(copy) == "abc");
  CHECK(readFile(root.path() + "/outside") == database);
}

TEST_CASE("layers: a crash loop evicts neither the oldest, the largest nor a used copy") {
  std::vector<LayerCopy> copies{{"oldest", 10}, {"used", 10, Millis(60'000)}, {"largest", 20}};
  for (int i = 0; i < 30; ++i) {
    copies.push_back({std::to_string(i), 10, Millis(500)});
    for (const std::string& name : layerCopiesToEvict(copies))
      std::erase_if(copies, [&](const LayerCopy& one) { return one.name == name; });
  }
  CHECK(copies.size() == kMostLayerCopies);
  CHECK(copies[2].name == "largest");
  copies[2].bytes = kMostLayerCopyBytes;
  CHECK(layerCopiesToEvict(copies).size() == kMostLayerCopies - 3);
}

TEST_CASE("layers: no schedule of restarts fills a volume from before the last seeding") {
  for (unsigned seed = 0; seed < 50; ++seed) {
    CAPTURE(seed);
    std::mt19937 random(seed);
    std::vector<LayerCopy> copies;
    int last_seeded = -1;
    for (int start = 0; start < 60; ++start) {
      const Millis written_for(random() % 4 == 0 ? 600'000 : random() % 1000);
      copies.push_back({std::to_string(start), random() % (kMostLayerCopyBytes / 4), written_for});
      const uint64_t largest = std::ranges::max(copies, {}, &LayerCopy::bytes).bytes;
      for (const std::string& name : layerCopiesToEvict(copies))
        std::erase_if(copies, [&](const LayerCopy& one) { return one.name == name; });
      REQUIRE(copies.size() <= kMostLayerCopies);
      REQUIRE(std::stoi(copies.front().name) == 0);
      REQUIRE(std::ranges::count(copies, largest, &LayerCopy::bytes) > 0);
      REQUIRE(std::stoi(layerCopyToUse(copies)) > last_seeded);
      if (random() % 15 != 0) continue;
      copies.back().name += kSeededSuffix;
      last_seeded = start;
      REQUIRE(layerCopyToUse(copies).empty());
    }
  }
}

TEST_CASE("layers: a volume gets the copy that was in use, and not a recreated schema") {
  std::vector<LayerCopy> copies{{"full", 20}, {"schema", 10, Millis(500)}};
  CHECK(layerCopyToUse(copies) == "full");
  copies.push_back({"used since", 10, Millis(600'000)});
  CHECK(layerCopyToUse(copies) == "used since");
}

TEST_CASE("storage: a shifted volume counts unless its files or the settings have followed") {
  const auto is_shifted = [](const char* from, const char* to, std::string file,
                             const std::vector<std::string>& named = {}) {
    return findShifted({{.path = "/v", .inside = from}},
                       {{.path = "/v", .inside = to, .has_files = true}}, named,
                       [&](const std::string& path) { return file.starts_with(path); })
        .has_value();
  };
  CHECK(is_shifted("/db/data", "/db", "/v/rows"));
  CHECK(is_shifted("/db/data", "/db", "/v/rows", {"/db/18"}));
  CHECK(is_shifted("/db/data", "/db", "/v/rows", {"/db", "/db/data"}));
  CHECK(is_shifted("/db", "/db/data", "/v/data/rows", {"/db/data"}));
  CHECK_FALSE(is_shifted("/db/data", "/db", "/v/data/rows"));
  CHECK_FALSE(is_shifted("/db/data", "/db", "/v/rows", {"/db/rows"}));
  CHECK(is_shifted("/db", "/db2", "/v/rows"));
  CHECK_FALSE(is_shifted("/db", "/db2", "/v/rows", {"/db2"}));
}

TEST_CASE("proofs: an empty snapshot fails only if it is new, and the data was not empty") {
  BackupSnapshot dump{.is_dump = true, .space = 50U << 20};
  CHECK(checkMayBeEmpty(dump, 0));
  dump.layer_databases = 0;
  CHECK_FALSE(checkMayBeEmpty(dump, 0));
  CHECK(checkMayBeEmpty(dump, 40U << 20));
  CHECK_FALSE(checkMayBeEmpty({.layer_databases = 1}, 0));
}

}  // namespace
}  // namespace cctl::shim
