#include <doctest/doctest.h>

#include <sstream>

#include "cli/terminal/terminal.h"
#include "cli/terminal/wrap.h"

using namespace cctl;
using namespace cctl::cli;

namespace {

std::string fittedTo(size_t columns, const std::string& note = "") {
  Table table({"INSTANCE", "PORTS", "PID", "STATE", "NOTE"}, {"PID", "PORTS"});
  table.add({"sudoku-sölver/0", "main 21912", "4711", "ready", note});
  return table.text(Painter(false), columns);
}

}  // namespace

TEST_CASE("table: a character takes as many columns as a terminal gives it") {
  CHECK(widthOf("数独") == 4);
  CHECK(widthOf("e\u0301 →") == 3);
  CHECK(widthOf("a\xFF") == 2);
  CHECK(shortened("数独数独", 6) == "数独…");
}

TEST_CASE("table: one that fits is unchanged") {
  CHECK(fittedTo(0) ==
        "INSTANCE         PORTS       PID   STATE  NOTE\n"
        "sudoku-sölver/0  main 21912  4711  ready\n");
  CHECK(fittedTo(46) == fittedTo(0));
}

TEST_CASE("table: optional columns are hidden in order, with a hint") {
  CHECK(fittedTo(45) ==
        "INSTANCE         PORTS       STATE  NOTE\n"
        "sudoku-sölver/0  main 21912  ready\n"
        "(--wide adds PID)\n");
  CHECK(fittedTo(30).ends_with("sudoku-sölver/0  ready\n(--wide adds PORTS, PID)\n"));
}

TEST_CASE("table: a long last cell goes below its row in full") {
  CHECK(fittedTo(66, "stopped by alice; last exit status 3; says: cannot open the puzzle database")
            .ends_with("4711  ready\n"
                       "    stopped by alice; last exit status 3; says: cannot open the\n"
                       "    puzzle database\n"));
}

TEST_CASE("table: the widest column is shortened last, between characters") {
  CHECK(fittedTo(23).contains("sudoku-sö…  ready\n"));
  for (size_t columns = 21; columns < 70; ++columns) {
    std::istringstream lines(fittedTo(columns, "last exit status 3"));
    for (std::string line; std::getline(lines, line);) CHECK(widthOf(line) <= columns);
  }
  CHECK(fittedTo(1, "note").contains("ready"));
}

TEST_CASE("transfer: the bar sums all hosts and shows the average rate") {
  constexpr uint64_t kMiB = 1 << 20;
  const SteadyTime start{};
  TransferMeter meter;
  CHECK(meter.text(start).empty());
  meter.update("host1", 0, 24 * kMiB, start);
  CHECK(meter.text(start) == "[>                   ] 0 B of 24.0 MiB");
  meter.update("host1", 8 * kMiB, 24 * kMiB, start + Millis(1000));
  meter.update("host2", 4 * kMiB, 24 * kMiB, start + Millis(1500));
  CHECK(meter.text(start + Millis(2000)) ==
        "[=====>              ] 12.0 MiB of 48.0 MiB, 6.0 MiB/s");
  meter.update("host1", 20 * kMiB, 24 * kMiB, start);
  CHECK(meter.text(start + Millis(2000)).ends_with("12.0 MiB/s, host2 at 16%"));
  for (const char* host : {"host1", "host2"}) meter.update(host, 25 * kMiB, 24 * kMiB, start);
  CHECK(meter.text(start + Millis(4000)) ==
        "[====================] 48.0 MiB of 48.0 MiB, 12.0 MiB/s");
}

TEST_CASE("escape: a C1 byte cannot hide in malformed UTF-8") {
  CHECK(cli::printable("\xe2\x9bm") == "\xe2\\x9bm");         // truncated
  CHECK(cli::printable("\xe0\x82\x9b") == "\xe0\\x82\\x9b");  // overlong
  CHECK(cli::printable("\xff\x9b") == "\xff\\x9b");
  CHECK(cli::printable("\xe2\x9b\x94") == "\xe2\x9b\x94");  // U+26D4
}

TEST_CASE("escape: finished output keeps its colours, and JSON keeps its value") {
  CHECK(withoutC1("\x1b[1m\xc2\x9bm\r\n") == "\x1b[1m\\xc2\\x9bm\r\n");
  CHECK(jsonWithoutC1("\"\xc2\x9bm\x7f\xc2\xa0\"\n") == "\"\\u009bm\\u007f\xc2\xa0\"\n");
}

TEST_CASE("wrapped: breaks between words, indents the rest, and gives colors no room") {
  CHECK(wrapped("  one two three\nfour\n", 10) == "  one two\n      three\nfour\n");
  CHECK(wrapped("\x1b[1mone two\x1b[0m\n", 7) == "\x1b[1mone two\x1b[0m\n");
  CHECK(wrapped("one two three", 0) == "one two three");
}
