#include "shim/launch/command.h"

#include "support.h"

namespace cctl::shim {
namespace {

TEST_CASE("command: a tool may be a script without #!, and reads its input") {
  const TempDir dir;
  const SystemClock clock;
  EventLoop loop(clock);
  REQUIRE(replaceFile(dir / "tool", "echo $1; cat >&2; exit 3\n", 0755));
  std::optional<CommandResult> result;
  const auto tool = startTool(loop, {dir / "tool", "word"}, "input", Millis(60'000),
                              [&](const CommandResult& ended) { result = ended; });
  turnUntil(loop, [&] { return result.has_value(); });
  CHECK(result.value().describe() == "exit status 3");
  CHECK(result.value().exit.last_lines == std::vector<std::string>{"word", "input"});
}

TEST_CASE("command: a lookup returns only the standard output, and ends at its timeout") {
  const CommandResult found = runLookup({"sh", "-c", "echo noise >&2; echo entry"}, Millis(60'000));
  CHECK(found.succeeded());
  CHECK(found.output == "entry\n");
  CHECK(runLookup({"sleep", "1000"}, Millis(20)).describe() == "killed after 20ms");
  CHECK(runLookup({"no-such-program"}, Millis(60'000)).not_started.value().code == Code::kFailed);
}

}  // namespace

}  // namespace cctl::shim
