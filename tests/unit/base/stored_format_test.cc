#include "base/stored_format.h"

#include <doctest/doctest.h>

#include <nlohmann/json.hpp>

using namespace cctl;

TEST_CASE("stored format: absent means 1, and a newer format is refused with advice") {
  const auto check = [](const char* text, int supported) {
    return refuseNewerFormat(parseJson(text).value(), supported, "some.json");
  };
  for (const char* text : {"{}", "[]", R"({"format":1})"}) CHECK(check(text, 1));
  CHECK(check(R"({"format":2})", 2));
  const Error error = check(R"({"format":2})", 1).error();
  CHECK(error.code == Code::kRefused);
  CHECK(error.message.starts_with("some.json has format 2, but this build"));
  CHECK(error.message.ends_with("upgrade clusterctl"));
  CHECK(check(R"({"format":4294967297})", 1).error().code == Code::kRefused);
  for (const char* text : {R"({"format":0})", R"({"format":-1})", R"({"format":"2"})"})
    CHECK(check(text, 1).error().code == Code::kCorrupt);
}
