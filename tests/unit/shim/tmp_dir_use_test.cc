#include <doctest/doctest.h>

#include "protocol/generation_edits.h"

namespace cctl::shim {

TEST_CASE("only a rendering with the path of its tmp_dir gets that directory") {
  const std::string path = "/opt/clusterctl/services/web/instances/2/generations/7/tmp";
  protocol::GenerationSpec spec;
  spec.service = "web";
  spec.index = 2;
  spec.generation = 7;
  spec.env["TMPDIR"] = "/tmp";
  CHECK_FALSE(protocol::usesTmpDir(spec));
  SUBCASE("in the environment") { spec.env["TMPDIR"] = path; }
  SUBCASE("in an argument") { spec.argv = {"java", "-Djava.io.tmpdir=" + path}; }
  SUBCASE("in a config file") { spec.config = {{"app.conf", "0644", "spool " + path + "/in"}}; }
  CHECK(protocol::usesTmpDir(spec));
}

}  // namespace cctl::shim
