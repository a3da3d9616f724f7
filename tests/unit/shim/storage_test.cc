#include <unistd.h>

#include "model/core/auto_account.h"
#include "model/core/host_paths.h"
#include "shim/data/disk_swap.h"
#include "shim/data/entries.h"
#include "shim/storage/compare.h"
#include "shim/storage/mount_table.h"
#include "shim/storage/owner_rules.h"
#include "shim/storage/presence.h"
#include "support.h"

namespace cctl::shim {
namespace {

StoragePlace filledPlace(uint64_t inode, const std::string& mount_point = "") {
  return {.path = "/mnt/a/db",
          .inside = "/db",
          .is_mount = true,
          .inode = inode,
          .born = static_cast<int64_t>(inode),
          .own_mount = !mount_point.empty(),
          .mount_point = mount_point,
          .has_files = true};
}

StoragePlace emptied(StoragePlace place) {
  place.has_files = false;
  return place;
}

bool isAbsent(const StoragePlace& noted, const StoragePlace& found, bool stateful = true) {
  return !compareStorage({noted}, {found}, stateful).absent.empty();
}

TEST_CASE("storage: what is absent") {
  const StoragePlace on_disk = filledPlace(2, "/mnt/a");
  CHECK_FALSE(isAbsent(on_disk, on_disk));
  CHECK_FALSE(isAbsent(on_disk, emptied(on_disk)));               // its files were deleted
  CHECK_FALSE(isAbsent(on_disk, filledPlace(7, "/mnt/a")));       // copied to another disk
  CHECK_FALSE(isAbsent(on_disk, filledPlace(7, "/mnt/bigger")));  // and reached through a link
  CHECK_FALSE(isAbsent(filledPlace(7), on_disk));
  CHECK_FALSE(isAbsent(emptied(on_disk), emptied(filledPlace(0))));
  CHECK(isAbsent(on_disk, emptied(filledPlace(0))));
  CHECK(isAbsent(on_disk, emptied(filledPlace(7, "/mnt/a"))));
  CHECK(isAbsent(on_disk, filledPlace(7)));       // files below the mount point
  CHECK(isAbsent(on_disk, filledPlace(7, "/")));  // the same, where ROOT has its own disk
  StoragePlace reused = emptied(on_disk);
  reused.born = 9;
  CHECK(isAbsent(on_disk, reused));

  CHECK(isAbsent(on_disk, filledPlace(7), false));
  CHECK_FALSE(isAbsent(filledPlace(2), emptied(filledPlace(7)), false));
  CHECK(placesAfterUse({on_disk}, {filledPlace(7)}, false) == StoragePlaces{on_disk});
}

TEST_CASE("storage: an empty volume in the place of a filled one") {
  const auto volume = [](const std::string& path, const std::string& inside, bool has_files) {
    return StoragePlace{.path = path, .inside = inside, .inode = 5, .has_files = has_files};
  };
  const StoragePlaces noted{volume("a", "/db", true)};
  StoragePlace left = volume("a", "", true);
  left.in_use = false;
  const auto displaced = [&](const StoragePlaces& found) {
    return compareStorage(noted, found, true).displaced;
  };
  CHECK(displaced({volume("b", "/db", false), left}) == "a");
  CHECK(displaced({volume("b", "/elsewhere", false), left}) == "a");
  CHECK(displaced({volume("b", "/db", false), volume("a", "/old", true)}) == "a");
  CHECK(displaced({volume("b", "/db", true), left}) == "");
  CHECK(displaced({volume("b", "/db", false), emptied(left)}) == "");
  CHECK(displaced({volume("b", "/more", false), noted[0]}) == "");
  CHECK(compareStorage(noted, {left}, true).left == std::vector<std::string>{"a"});
}

TEST_CASE("storage: a damaged record, or one of 0.4.0, does not let an empty directory pass") {
  const TempDir root;
  const protocol::InstanceRef db{"db", 0};
  const std::string dir = paths::dataDir(root.path(), "db", 0);
  REQUIRE(makeDirs(dir + "/lost+found"));
  REQUIRE(makeDirs(paths::shimStateDir(root.path())));
  CHECK(examineStorage(root.path(), db).absent == "");
  for (const char* text : {"", "[]", R"({"inode":"x"})", R"({"format":2})",
                           R"({"format":1,"inode":1,"born":1,"own_mount":false})"}) {
    REQUIRE(replaceFile(paths::dataNoteFile(root.path(), "db", 0), text, 0600));
    CHECK(examineStorage(root.path(), db).absent.starts_with(dir + " is empty"));
  }
  SUBCASE("restored") { REQUIRE(replaceFile(dir + "/rows", "1", 0600)); }
  SUBCASE("accepted") { REQUIRE(acceptStorage(root.path(), db, "/")); }
  CHECK(examineStorage(root.path(), db).absent == "");
}

TEST_CASE("storage: the mount table") {
  const MountTable table = parseMountTable(
      "1 0 8:1 / / rw shared:1 - ext4 /dev/sda1 rw\n"
      "2 1 0:40 / /mnt/my\\040disk rw - nfs4 server:/x rw\n"
      "3 1 0:41 / /mnt2 rw master:1 shared:2 - tmpfs none rw\nbroken\n");
  REQUIRE(table.size() == 3);
  REQUIRE(mountsBelow(table, "/mnt").size() == 1);
  CHECK(mountsBelow(table, "/mnt")[0].point == "/mnt/my disk");
  CHECK(mountsBelow(table, "/").size() == 2);
  CHECK((!table[0].mayHang() && table[1].mayHang()));
  CHECK((!table[1].isVolatile() && table[2].isVolatile()));
}

TEST_CASE("storage: whose files pass to the user of a container") {
  using Owners = std::vector<OwnerIds>;
  const OwnerIds old{999, 999};
  const OwnerIds shop{autoId("shop"), autoId("shop")};
  const OwnerIds web{autoId("shop-web"), autoId("shop-web")};
  const StoragePlace volume{.path = "/data/db", .inside = "/db"};
  StoragePlace mount = filledPlace(2);
  StorageRecord record{.application = "shop", .user = "redis", .uid = old.uid};
  std::vector<StorageRecord> others;
  const auto passing = [&](const StoragePlace& place, OwnerIds top, const char* user,
                           OwnerIds ids) {
    const OwnerQuestion question{record, others, user, ids, web.uid};
    return ownersToReplace(question, place, top, heirOf(question, place, {}));
  };
  CHECK(passing(volume, old, "auto", shop) == Owners{old});
  CHECK(passing(volume, shop, "", old) == Owners{shop});
  CHECK(passing(volume, old, "", {}).empty());      // root needs nothing
  CHECK(passing(volume, {5, 5}, "", old).empty());  // the image has chosen that owner
  CHECK(passing(mount, old, "auto", shop).empty());
  CHECK(passing(mount, web, "auto", shop) == Owners{web});  // its own files of 0.4.0

  mount.created = true;
  others = {{.places = {mount}, .application = "shop", .user = "redis", .uid = old.uid}};
  CHECK(passing(mount, old, "auto", shop) == Owners{old});
  others[0].application = "blog";
  CHECK(passing(mount, old, "auto", shop).empty());

  record.user = "auto";  // an older build deploys again
  record.uid = shop.uid;
  CHECK(passing(mount, shop, "auto", web) == Owners{shop});
}

TEST_CASE("storage: a swap is completed from each of its steps") {
  const std::vector<std::pair<std::string, std::string>> steps{
      {"a", "old/a"}, {"b", "old/b"}, {"in/data", "in/new"}, {"in/new/b", "b"}, {"in/new/c", "c"}};
  for (size_t done = 0; done <= steps.size(); ++done) {
    CAPTURE(done);
    const TempDir root;
    const protocol::InstanceRef db{"db", 0};
    const std::string dir = paths::dataDir(root.path(), "db", 0);
    const DiskSwap swap{dir, paths::incomingDirInside(dir), paths::setAsideDirInside(dir, "1")};
    const auto at = [&](const std::string& name) {
      return name.starts_with("in/")    ? swap.staging + name.substr(2)
             : name.starts_with("old/") ? swap.aside + name.substr(3)
                                        : paths::join(dir, name);
    };
    REQUIRE(makeDirs(at("in/data")));
    if (done > 0) REQUIRE(makeDirs(swap.aside));
    for (const char* name : {"a", "b", "in/data/b", "in/data/c"})
      REQUIRE(replaceFile(at(name), name, 0600, Sync::kNo));
    REQUIRE(beginSwap(root.path(), db, swap));
    for (size_t i = 0; i < done; ++i)
      REQUIRE(::rename(at(steps[i].first).c_str(), at(steps[i].second).c_str()) == 0);

    REQUIRE(finishSwap(root.path(), db));
    CHECK(entriesAt(dir) == std::vector<std::string>{"b", "c"});
    CHECK(readFile(at("b")) == "in/data/b");
    CHECK(entriesAt(swap.aside) == std::vector<std::string>{"a", "b"});
    CHECK_FALSE((isSwapPending(root.path(), db) || exists(swap.staging)));
  }
}

}  // namespace
}  // namespace cctl::shim
