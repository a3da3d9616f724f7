#include "ops/doctor/core_dump_command.h"

#include <doctest/doctest.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/file.h"
#include "base/temp_dir.h"
#include "unit/release/signature_kit.h"

namespace cctl::ops::core_dump_command_test {
namespace {

TEST_CASE("the advice for systemd-coredump leaves the core readable only by its owner") {
  const TempDir tools = TempDir::create("coredumpctl").value();
  REQUIRE(replaceFile(tools.path() + "/sudo", "#!/bin/sh\necho \"$@\"\n", 0755));
  const std::string advice = coreDumpCommand("host1", "42");
  const std::string prefix = "exec host1 -- ";
  REQUIRE(advice.starts_with(prefix));
  const std::string printed =
      cctl::test::run(
          {"sh", "-c",
           fmt::format("umask 0; PATH={}:$PATH; {}", tools.path(), advice.substr(prefix.size()))})
          .out;
  const std::string core = printed.substr(0, printed.find('\n'));
  struct stat info{};
  REQUIRE(::stat(core.c_str(), &info) == 0);
  CHECK((info.st_mode & 0777U) == 0600U);
  CHECK(readFile(core).value_or("") == "coredumpctl dump 42\n");
  ::unlink(core.c_str());
}

}  // namespace
}  // namespace cctl::ops::core_dump_command_test
