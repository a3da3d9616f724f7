// Input costs about what its size suggests.
#include <doctest/doctest.h>

#include <utility>

#include "model/core/release_tree.h"
#include "model/parse/dotenv.h"
#include "release/upload_format.h"

namespace cctl::release {
namespace {

std::string listRepeating(const std::string& item, size_t count) {
  std::string text = "[";
  for (size_t i = 0; i < count; ++i) text += item + ",";
  return text + "0]";
}

std::string refusalOfHeader(std::string line) {
  UploadReader reader([&]() -> Result<std::string> { return std::exchange(line, ""); });
  const Result<UploadHeader> header = reader.readHeader();
  return header ? "" : header.error().message;
}

TEST_CASE("an upload's header is refused while it is parsed") {
  CHECK(refusalOfHeader(listRepeating("0", kMaxReleaseFiles)).ends_with("entries"));
  CHECK(refusalOfHeader(listRepeating(listRepeating("{}", 1'000), 1'000))
            .ends_with("too many values for its size"));
}

TEST_CASE("dotenv variables that double on each line are refused") {
  std::string text = "A0=12345678\n";
  for (int i = 0; i < 60; ++i) text += fmt::format("A{0}=$A{1}$A{1}\n", i + 1, i);
  const auto values = parseDotenv(text, [](const std::string&) { return std::nullopt; });
  REQUIRE_FALSE(values);
  CHECK(values.error().message.contains("expand to more than"));
}

}  // namespace
}  // namespace cctl::release
