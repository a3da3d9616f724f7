// Host files that a newer shim wrote are refused and left unchanged.
#include <doctest/doctest.h>

#include "base/digest.h"
#include "base/file.h"
#include "shim/os/sealed_file.h"
#include "shim/persist/journal.h"
#include "shim/persist/state.h"
#include "support.h"

namespace cctl::shim {
namespace {

std::string journalLineWith(int seq, const std::string& members) {
  const std::string json = fmt::format(
      R"({{{}"seq":{},"at":"2026-03-01T12:00:00Z","kind":"order","index":-1,"text":"x"}})", members,
      seq);
  return fmt::format("{:08x} {}\n", crc32c(json), json);
}

TEST_CASE("newer format: journal events are reported and skipped, but stay in the file") {
  TempDir dir;
  ManualClock clock;
  EventLoop loop(clock);
  const std::string segment = dir / "00000000000000000001.log";
  const std::string lines = journalLineWith(1, "") +
                            journalLineWith(2, R"("format":1,"added":7,)") +
                            journalLineWith(3, R"("format":2,)");
  REQUIRE(replaceFile(segment, lines));
  Journal journal(dir.path(), loop);
  REQUIRE(journal.open());
  REQUIRE(journal.problems().size() == 1);
  CHECK(journal.problems()[0].contains("has format 2"));
  journal.append({});
  std::vector<uint64_t> numbers;
  for (const protocol::Event& one : journal.read(0, std::nullopt, 10)) numbers.push_back(one.seq);
  CHECK(numbers == std::vector<uint64_t>{1, 2, 4});
  CHECK(readFile(segment).value().starts_with(lines));
}

TEST_CASE("newer format: a state file is refused, but a missing or damaged one is not") {
  TempDir dir;
  const std::string path = dir / "state.json";
  CHECK(checkStateFormat(path));
  for (const std::string& text : {sealText("state", encodeState({})), std::string("{\"bo"),
                                  std::string(R"({"format":"x"})")}) {
    REQUIRE(replaceFile(path, text));
    CHECK(checkStateFormat(path));
  }
  REQUIRE(replaceFile(path, R"({"format":2,"another_layout":{}})"));
  const auto checked = checkStateFormat(path);
  REQUIRE_FALSE(checked);
  CHECK(checked.error().code == Code::kRefused);
}

}  // namespace
}  // namespace cctl::shim
