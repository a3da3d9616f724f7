#include "shim/data/archive.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include "support.h"

namespace cctl::shim {
namespace {

std::string archiveNumber(uint64_t number) {
  std::string bytes;
  for (int shift = 56; shift >= 0; shift -= 8) bytes += static_cast<char>(number >> shift);
  return bytes;
}

std::string archiveText(const std::string& text) { return archiveNumber(text.size()) + text; }

// Its user is "app" (500), and its group is the unnamed 600.
std::string archiveEntry(char kind, const std::string& name) {
  return kind + archiveText(name) + archiveNumber(0755) + archiveNumber(1) + archiveNumber(0) +
         archiveNumber(500) + archiveText("app") + archiveNumber(600) + archiveText("");
}

std::string emptyFileEntry(const std::string& name) {
  return archiveEntry(packed::kFile, name) + archiveNumber(0);
}

std::string archiveOf(const std::string& entries) {
  return std::string(packed::kMagic) + archiveEntry(packed::kDirectory, "") + entries +
         packed::kEndOfDirectory;
}

Result<void> unpackBytes(const TempDir& dir, const std::string& bytes) {
  CCTL_CHECK(removeTree(dir / "tree"));
  CCTL_CHECK(replaceFile(dir / "archive", bytes, 0600, Sync::kNo));
  CCTL_TRY(const Fd in, openFile(dir / "archive", O_RDONLY));
  return unpackTree(in.get(), dir / "tree", {Accounts("app:x:700:700::/:\n"), Accounts("")});
}

TEST_CASE("archive: no entry can lead outside the directory") {
  const TempDir dir;
  REQUIRE(makeDirs(dir / "outside"));
  REQUIRE(replaceFile(dir / "outside/kept", "kept", 0600, Sync::kNo));
  const auto link = [&](const std::string& target) {
    return archiveEntry(packed::kSymlink, "link") + archiveText(dir / target);
  };
  const auto hard = [](const std::string& target) {
    return packed::kHardLink + archiveText("hard") + archiveText(target);
  };
  CHECK(unpackBytes(dir, archiveOf(link("outside") + emptyFileEntry("a") + hard("a"))));
  for (const std::string& entries :
       {emptyFileEntry("../outside/new"), emptyFileEntry(dir / "outside/new"), emptyFileEntry(""),
        archiveEntry(packed::kDirectory, "..") + packed::kEndOfDirectory,
        link("outside") + emptyFileEntry("link/new"), link("outside/kept") + emptyFileEntry("link"),
        link("outside") + archiveEntry(packed::kDirectory, "link") + emptyFileEntry("new") +
            packed::kEndOfDirectory,
        hard("../outside/kept"), hard(dir / "outside/kept"), link("outside") + hard("link/kept")})
    CHECK_FALSE(unpackBytes(dir, archiveOf(entries)));
  CHECK(listDir(dir / "outside") == std::vector<std::string>{"kept"});
  CHECK(readFile(dir / "outside/kept") == "kept");
}

TEST_CASE("archive: a truncated or extended archive is corrupt") {
  const TempDir dir;
  const std::string whole =
      archiveOf(archiveEntry(packed::kFile, "a") + archiveNumber(2) + packed::kBytes + "hi");
  REQUIRE(unpackBytes(dir, whole));
  CHECK(readFile(dir / "tree/a") == "hi");
  for (size_t size = 0; size <= whole.size(); ++size) {
    const auto unpacked =
        unpackBytes(dir, size < whole.size() ? whole.substr(0, size) : whole + "e");
    REQUIRE_FALSE(unpacked);
    CHECK(unpacked.error().code == Code::kCorrupt);
  }
}

TEST_CASE("archive: owners are kept by name, or else by number") {
  const Accounts accounts("root:x:0:0\n+\nbad:x:\napp:x:700:1\nalias:x:700:1");
  CHECK(accounts.nameOf(700) == "app");
  CHECK(accounts.nameOf(1).empty());
  CHECK(accounts.numberOf("alias", 5) == 700);
  CHECK(accounts.numberOf("bad", 5) == 5);
  const TempDir dir;
  REQUIRE(unpackBytes(dir, archiveOf(emptyFileEntry("a"))));
  struct stat info{};
  REQUIRE(::stat((dir / "tree/a").c_str(), &info) == 0);
  const bool is_root = ::geteuid() == 0;
  CHECK(info.st_uid == (is_root ? 700 : ::geteuid()));
  if (is_root) CHECK(info.st_gid == 600);
}

TEST_CASE("archive: the inspection of a large tree stops at its limit") {
  const TempDir dir;
  CHECK(inspectTree(dir.path(), 2)->empty);
  REQUIRE(makeDirs(dir / "a/b/c"));
  CHECK(inspectTree(dir.path(), 2)->partial);
  CHECK_FALSE(inspectTree(dir.path(), 3)->partial);
  CHECK_FALSE(inspectTree(dir.path(), 3)->empty);
}

}  // namespace
}  // namespace cctl::shim
