#include "cli/repository/runtime_pins.h"

#include <doctest/doctest.h>

namespace cctl::cli {
namespace {

TEST_CASE("a runtime's version is compared with the ranges of npm, pip and Bundler") {
  for (const std::string range :
       {"3", "v3.11", "3.11.2", "3.x", "*", ">=3.9,<4", ">= 3.11", "^3.9", "~3.11.1", "~> 3.9",
        "~=3.11.0", "==3.11.*", "2.x || 3.x", "2 - 3", "!=3.10"}) {
    INFO(range);
    CHECK(isInVersionRange("3.11.2", range));
  }
  for (const std::string range : {"3.1", "3.11.9", ">=3.12", ">=3 <3.11", "^2", "~3.9", "~> 3.9.0",
                                  "2 || 4", "4 - 5", "lts/iron", "99999999999999999999"}) {
    INFO(range);
    CHECK_FALSE(isInVersionRange("3.11.2", range));
  }
}

TEST_CASE("an alias is no unmet pin") {
  MemoryFiles files;
  files.put("app/.nvmrc", "lts/iron");
  CHECK(findUnmetPins({files, "app"}, [](const std::string&) { return "v20.1.0"; }).empty());
}

TEST_CASE("each kind of pin is read") {
  const std::map<std::string, std::string> pins = {
      {".python-version", "# why\r\n7.1\r\n"},
      {"runtime.txt", "python-7.1"},
      {"pyproject.toml", "[project]\nrequires-python = \"7.1\""},
      {".tool-versions", "golang 1\nnodejs 7.1"},
      {"package.json", R"({"engines": {"node": "7.1"}})"},
      {"Gemfile", "gem 'a'\nruby '7.1' # why"}};
  for (const auto& pin : pins) {
    MemoryFiles files;
    files.put("app/" + pin.first, pin.second);
    const auto unmet = [&](const char* version) {
      return findUnmetPins({files, "app"}, [&](const std::string&) { return version; });
    };
    CHECK(unmet("ruby 7.1.2p20 (2022-04-12)").empty());
    CHECK(unmet("v6.0.1\n").at(0).starts_with(pin.first + " asks for 7.1, "));
    CHECK(unmet("").at(0).ends_with("is missing"));
  }
}

}  // namespace
}  // namespace cctl::cli
