#include "cli/format/doctor_text.h"

#include <doctest/doctest.h>

#include <nlohmann/json.hpp>

using namespace cctl;
using namespace cctl::cli;
using ops::Finding;
using ops::Level;
using ops::Trouble;

namespace {

struct ShownFinding {
  std::string check, problem, mend;
};

ShownFinding textOf(Trouble trouble, const std::string& detail, std::vector<std::string> names = {},
                    uint64_t amount = 0, uint64_t limit = 0) {
  Inventory inventory;
  inventory.root = "/opt/c";
  const Json json = findingJson(inventory, Finding{HostName("host2"), trouble, Level::kBad, detail,
                                                   std::move(names), amount, limit});
  return {json.at("check"), json.at("problem"), json.at("do")};
}

}  // namespace

TEST_CASE("every trouble has a check, a problem on one line, and a mend") {
  for (int i = 0; i <= static_cast<int>(Trouble::kDamaged); ++i) {
    const ShownFinding text = textOf(static_cast<Trouble>(i), "detail", {"a", "b"}, 5, 100);
    CHECK_FALSE(text.check.empty());
    CHECK_FALSE(text.problem.empty());
    CHECK_FALSE(text.mend.empty());
    CHECK(text.problem.find('\n') == std::string::npos);
    CHECK(text.mend.find('\n') == std::string::npos);
  }
}

TEST_CASE("the words of a full disk") {
  const ShownFinding text =
      textOf(Trouble::kDiskFull, "", {}, uint64_t{4} << 30, uint64_t{100} << 30);
  CHECK(text.check == "disk");
  CHECK(text.problem == "only 4.0 GiB free (4% of 100.0 GiB) on the file system of /opt/c");
  CHECK(text.mend.find("release prune") != std::string::npos);
  CHECK(textOf(Trouble::kDiskFull, "/mnt/data").mend.find("release prune") == std::string::npos);
}

TEST_CASE("doctor cuts no advice out of a message") {
  for (const Trouble trouble : {Trouble::kUnreachable, Trouble::kShimRefuses, Trouble::kNoRegistry,
                                Trouble::kLogoutRisk, Trouble::kContainers, Trouble::kDamaged}) {
    const ShownFinding text = textOf(trouble, "one cause; another cause");
    CHECK(text.problem.ends_with("one cause; another cause"));
    CHECK(text.mend.find("cause") == std::string::npos);
  }
}

TEST_CASE("doctor keeps the precondition of a remedy") {
  serve::ClusterProblem problem{.text = "is outdated",
                                .service = "web",
                                .next = {ops::commandStep("Update it", "apply web")}};
  problem.next.front().do_first = "revert the manifest";
  const std::string advice = findingJson(Inventory(), findingOf(problem)).at("do");
  CHECK(advice == "revert the manifest, then run clusterctl apply web");
}

TEST_CASE("cores that are piped: where they go by name") {
  CHECK(textOf(Trouble::kCoresPiped, "|/lib/systemd/systemd-coredump %P")
            .mend.find("coredumpctl dump PID >") != std::string::npos);
  CHECK(textOf(Trouble::kCoresPiped, "|/usr/share/apport/apport %p").problem.find("apport") !=
        std::string::npos);
}
