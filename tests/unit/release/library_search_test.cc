#include "release/library_search.h"

#include <doctest/doctest.h>

#include "release/fit.h"

namespace cctl::release::library_search_test {
namespace {

// The program needs libv.so and the release's libown.so, which needs libw.so.
std::string missingWith(const std::string& run_path, bool is_runpath, const std::string& variable) {
  ReleaseInfo release;
  release.elf = {{"bin/app", "x86_64", "/ld.so", {"libv.so", "libown.so"}, "", run_path},
                 {"lib/libown.so", "x86_64", "", {"libw.so"}, ""}};
  release.elf[0].has_runpath = is_runpath;
  release.files = {{"bin/app", 0555, 1, "", ""},
                   {"lib/libown.so", 0444, 1, "", ""},
                   {"vendor", 0, 0, "", "/opt/v"}};
  const LibrarySearch search(release, variable);
  std::set<std::string> found;
  for (const std::string& name : search.factNames())
    if (name.starts_with("path:/opt/v/lib64/lib")) found.insert(name.substr(5));
  std::string missing;
  for (const ElfNeeds& elf : search.withoutFound(release, found, {}).elf)
    for (const std::string& name : elf.needed)
      if (name != "libown.so") missing += name + " ";
  return missing;
}

TEST_CASE("library search: libraries inherit RPATH and LD_LIBRARY_PATH, but not RUNPATH") {
  CHECK(missingWith("", false, "") == "libv.so libw.so ");
  CHECK(missingWith("/opt/other", false, "/opt/v") == "libv.so libw.so ");
  CHECK(missingWith("/opt/other:/opt/v/lib64", true, "") == "libw.so ");
  CHECK(missingWith("/opt/v/lib64", false, "") == "");
  CHECK(missingWith("", true, "{{release_dir}}/x:/opt/v/lib64") == "");
}

TEST_CASE("library search: a library gets what its program has loaded, and another program not") {
  ReleaseInfo release;
  release.elf = {{"bin/app", "x86_64", "/ld.so", {"libv.so"}, "", "/opt/v"},
                 {"bin/other", "x86_64", "/ld.so", {"libv.so"}, ""},
                 {"lib/libown.so", "x86_64", "", {"libv.so"}, ""}};
  release.elf[0].has_runpath = true;
  const ReleaseInfo left = LibrarySearch(release, "").withoutFound(release, {"/opt/v/libv.so"}, {});
  CHECK(left.elf[1].needed.size() == 1);
  CHECK(left.elf[2].needed.empty());
}

TEST_CASE("library search: a library gets nothing from a program that runs in another process") {
  ReleaseInfo release;
  release.elf = {{"bin/app", "x86_64", "/ld.so", {"libown.so"}, ""},
                 {"bin/tool", "x86_64", "/ld.so", {"libown.so", "libv.so"}, "", "/opt/v"},
                 {"lib/libown.so", "x86_64", "", {"libv.so"}, ""}};
  release.elf[1].has_runpath = true;
  for (const ElfNeeds& elf : release.elf) release.files.push_back({elf.path, 0555, 1, "", ""});
  const auto lacks_it = [&](const std::vector<std::string>& words) {
    const ReleaseInfo left =
        LibrarySearch(release, "")
            .withoutFound(release, {"/opt/v/libv.so"}, elfFilesInUse(release, words));
    return !left.elf[2].needed.empty();
  };
  CHECK(lacks_it({"bin/app"}));
  CHECK(lacks_it({"bin/tool", "bin/app"}));
  CHECK_FALSE(lacks_it({"bin/tool"}));
}

TEST_CASE("library search: the loader's tokens, links to the host, and templates") {
  CHECK(missingWith("/opt/v/${LIB}", false, "") == "");
  CHECK(missingWith("$ORIGIN/../vendor/lib64", false, "") == "");
  CHECK(missingWith("$ORIGIN/../lib", false, "{{release_dir}}/x") == "libv.so libw.so ");
  CHECK(missingWith("", false, "{{ release_dir }}/x") == "libv.so libw.so ");
  CHECK(missingWith("", false, "{{ release_dir }}/vendor/lib64") == "");
  CHECK(missingWith("", false, "{{vars.oracle_home}}/lib") == "");
}

}  // namespace
}  // namespace cctl::release::library_search_test
