#include "shim/os/systemd_settings.h"

#include <doctest/doctest.h>

#include "base/file.h"
#include "support.h"

namespace cctl::shim {

TEST_CASE("systemd's limit on cores: the default, then the main file, then drop-ins by name") {
  const TempDir top;
  const auto write = [&](const std::string& path, const std::string& text) {
    REQUIRE(makeDirs(top / path.substr(0, path.rfind('/'))));
    REQUIRE(replaceFile(top / path, "[Coredump]\n" + text));
  };
  CHECK_FALSE(systemdCoreLimit(239, top.path()));
  write("etc/systemd/coredump.conf", "#ProcessSizeMax=2G\n#ExternalSizeMax=2G\n");
  CHECK(systemdCoreLimit(239, top.path()) == uint64_t{2} << 30);
  CHECK(systemdCoreLimit(252, top.path()) == uint64_t{32} << 30);
  write("etc/systemd/coredump.conf", "ExternalSizeMax = 1G\n#ExternalSizeMax=2G\n");
  CHECK(systemdCoreLimit(239, top.path()) == uint64_t{1} << 30);
  write("etc/systemd/coredump.conf.d/a.conf", "ProcessSizeMax=infinity\nExternalSizeMax=5M\n");
  write("usr/lib/systemd/coredump.conf.d/b.conf", "ExternalSizeMax=512\n");
  CHECK(systemdCoreLimit(239, top.path()) == uint64_t{512});
  write("etc/systemd/coredump.conf.d/b.conf", "Storage=none\n");
  CHECK(systemdCoreLimit(239, top.path()) == uint64_t{0});
}

}  // namespace cctl::shim
