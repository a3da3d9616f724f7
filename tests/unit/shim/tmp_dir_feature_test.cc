#include <doctest/doctest.h>

#include "protocol/features.h"
#include "protocol/tmp_dir.h"

namespace cctl::shim {

TEST_CASE("only a rendering with the path of its tmp_dir needs that feature") {
  const std::string path = "/opt/clusterctl/services/web/instances/2/generations/7/tmp";
  const std::vector<std::string> needed{protocol::kTmpDirFeature};
  protocol::GenerationSpec spec;
  spec.service = "web";
  spec.index = 2;
  spec.generation = 7;
  spec.env["TMPDIR"] = "/tmp";
  CHECK(protocol::requiredFeatures(spec).empty());
  SUBCASE("in the environment") { spec.env["TMPDIR"] = path; }
  SUBCASE("in an argument") { spec.argv = {"java", "-Djava.io.tmpdir=" + path}; }
  SUBCASE("in a config file") { spec.config = {{"app.conf", "0644", "spool " + path + "/in"}}; }
  CHECK(protocol::requiredFeatures(spec) == needed);

  protocol::ReconfigureRequest request;
  request.instance = {"web", 2};
  request.generation = 7;
  request.argv = spec.argv;
  request.env = spec.env;
  request.config = spec.config;
  CHECK(protocol::requiredFeatures(request) == needed);
}

}  // namespace cctl::shim
