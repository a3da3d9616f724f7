#include "shim/logs/log_filter.h"

#include <doctest/doctest.h>

namespace cctl::shim {
namespace {

using LogLines = std::vector<std::string>;

TEST_CASE("log filter: selects by time and text, across the parts of a file") {
  protocol::LogsRequest request;
  request.since = WallTime(Millis(2'000));
  request.until = WallTime(Millis(4'000));
  request.grep = "O";
  LogFilter filter(request);
  CHECK(filter.feed("1970-01-01T00:00:01.000Z O OK\n1970-01-01T00:00:02.000Z O O", {}).empty());
  CHECK(filter.feed("K\n1970-01-01T00:00:03.000Z O the prefix is not searched\n", {}) ==
        LogLines{"1970-01-01T00:00:02.000Z O OK\n"});
  CHECK_FALSE(filter.isPastEnd());
  CHECK(filter.feed("1970-01-01T00:00:04.001Z O OK\n", {}).empty());
  CHECK(filter.isPastEnd());
}

TEST_CASE("log filter: each line around a match comes once, also across the parts of a file") {
  protocol::LogsRequest request;
  request.grep = "x";
  request.context = 1;
  LogFilter filter(request);
  CHECK(filter.feed("a\nb\n", {}).empty());
  CHECK(filter.feed("x1\nc\nx2\n", {}) == LogLines{"b\n", "x1\n", "c\n", "x2\n"});
  CHECK(filter.feed("d\ne\nf\nx3\n", {}) == LogLines{"d\n", "f\n", "x3\n"});
}

TEST_CASE("log filter: a search cannot find a part of a masked secret") {
  const auto search = [](const char* text) {
    protocol::LogsRequest request;
    request.grep = text;
    return LogFilter(request).feed("1970-01-01T00:00:01.000Z E key hunter2-long\n",
                                   {"hunter2-long"});
  };
  CHECK(search("hunter").empty());
  REQUIRE(search("key").size() == 1);
  CHECK(!search("key").front().contains("hunter"));
}

TEST_CASE("log filter: a quoted secret is masked, also one that is new since the last read") {
  LogFilter filter(protocol::LogsRequest{});
  const std::string line = "pass\\\\word\n";
  CHECK(filter.feed(line, {"other"}).at(0) == line);
  CHECK(filter.feed(line, {"other", "pass\\word"}).at(0) == "(secret)\n");
}

}  // namespace
}  // namespace cctl::shim
