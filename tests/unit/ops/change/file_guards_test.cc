// The guards for files that a change would leave behind.
#include <doctest/doctest.h>

#include "protocol/data_copy.h"
#include "sim/ops/scenarios.h"

namespace cctl::opsim {
namespace {

// Two services with `shared` paths, which the inventory moves from host1 to host2.
struct MovedUploads {
  MovedUploads() {
    for (const char* name : {"blog", "shop"}) {
      world.putService(name, "{hosts: [host1]}", "shared: [uploads, log]\n");
      mustRun(world, deploy(name, "1"));
      world.editFile(fmt::format("services/{}.yaml", name), "host1", "host2");
    }
    world.host(1).answerWith<protocol::DataInfoRequest>(
        [this](FakeHost&, const auto&) { return answer; });
  }

  World world{3};
  Result<protocol::DataInfo> answer =
      protocol::DataInfo{.written_at = std::nullopt, .storage = {.filled = {"/data"}}};
};

TEST_CASE_FIXTURE(MovedUploads, "file guards: a refusal and its override name the same findings") {
  answer->lasting_files = std::vector<std::string>{"uploads/a"};
  const Error refusal = run(world, apply()).error.value();
  const Outcome waived = run(world, applyWith([](auto& request) { request.without_data = true; }));
  CHECK(refusal.code == Code::kRefused);
  CHECK(waived.done());
  for (const char* name : {"blog", "shop"}) {
    const std::string finding =
        fmt::format("{}/0 would move without its `shared` files, such as uploads/a on host1", name);
    CHECK(refusal.message.contains(finding));
    CHECK(waived.warned("--without-data accepts that " + finding));
  }
}

TEST_CASE_FIXTURE(MovedUploads, "file guards: logs do not count") {
  answer->lasting_files.clear();
  CHECK(run(world, apply()).done());
}

TEST_CASE_FIXTURE(MovedUploads,
                  "file guards: a host that cannot be inspected is not taken for empty") {
  answer = fail(Code::kError, "its disk hangs");
  CHECK(run(world, apply()).error.value().code == Code::kUnreachable);
  const Outcome skipped = run(world, apply(true));
  CHECK(skipped.done());
  CHECK(skipped.warned("its disk hangs"));
}

}  // namespace
}  // namespace cctl::opsim
