#include "shim/control/data_copies.h"

#include <doctest/doctest.h>

#include <fstream>

#include "base/file.h"
#include "base/temp_dir.h"
#include "model/core/host_paths.h"

namespace cctl::shim {
namespace {

TEST_CASE("data list: a small copy comes with its size, and a large one never with a part of it") {
  const auto root = cctl::TempDir::create("copies").value();
  for (const auto& [service, files] : {std::pair{"large", 2'001}, std::pair{"small", 3}}) {
    const std::string dir = paths::dataDir(root.path(), service, 0);
    REQUIRE(makeDirs(dir));
    for (int i = 0; i < files; ++i) std::ofstream(paths::join(dir, std::to_string(i))) << "row";
  }
  CHECK(listDataCopies(root.path(), "small").copies.at(0).info.value().bytes == 9);
  CHECK_FALSE(listDataCopies(root.path(), "large").copies.at(0).info.has_value());
}

}  // namespace
}  // namespace cctl::shim
