#include "cli/format/log_lines.h"

#include <doctest/doctest.h>

#include <algorithm>
#include <thread>

using namespace cctl;
using namespace cctl::cli;

namespace {

std::string lineAtSecond(int second, const std::string& text) {
  return formatTimeFixed(WallTime(Millis(second * 1000))) + " O " + text + "\n";
}

// `text` has the last letter of each line.
struct MergedLogs {
  std::string text;
  LogMerger merger{2, {[this](size_t, std::string_view line) { text += line.back(); }, [] {}}};
};

}  // namespace

TEST_CASE("logs: a line comes as soon as no log can have an earlier one") {
  MergedLogs logs;
  logs.merger.add(1, lineAtSecond(2, "b") + lineAtSecond(5, "e"));
  CHECK(logs.text.empty());
  logs.merger.add(0, lineAtSecond(1, "a") + lineAtSecond(4, "c"));
  CHECK(logs.text == "abc");
  logs.merger.add(0, lineAtSecond(1, "d"));  // its clock was set back
  logs.merger.caughtUp(0);
  CHECK(logs.text == "abcde");
  logs.merger.caughtUp(1);
  logs.merger.add(0, lineAtSecond(1, "f"));
  CHECK(logs.text == "abcdef");
}

TEST_CASE("logs: chunks become lines, and a line without a time stays behind the previous one") {
  MergedLogs logs;
  logs.merger.add(1, lineAtSecond(4, "a") + lineAtSecond(6, "d"));
  logs.merger.finish(1);
  const std::string bytes = lineAtSecond(5, "b") + "no time c";
  for (const char byte : bytes) logs.merger.add(0, std::string_view(&byte, 1));
  CHECK(logs.text == "ab");
  logs.merger.finish(0);
  CHECK(logs.text == "abcd");
}

TEST_CASE("logs: a log that is ahead waits until the others have reached it") {
  MergedLogs logs;
  std::jthread ahead([&] {
    logs.merger.add(0, lineAtSecond(2, "b"));
    logs.merger.awaitRoom(0, 0);
    CHECK(logs.text == "ab");
  });
  logs.merger.add(1, lineAtSecond(1, "a") + lineAtSecond(3, "c"));
}

TEST_CASE("logs: a silent host does not hold back the others for ever") {
  MergedLogs logs;
  logs.merger.add(0, lineAtSecond(1, "a"));
  logs.merger.releaseWithin(Millis(0));
  CHECK(logs.text == "a");
}
