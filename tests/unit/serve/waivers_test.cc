#include "serve/api/waivers.h"

#include <doctest/doctest.h>

#include <algorithm>

#include "serve/api/action_controls.h"
#include "serve/api/authenticator.h"

namespace cctl::serve::waivers_test {
namespace {

using Keys = std::vector<std::string>;

bool has(const CommandCall& call, const char* option) {
  return std::ranges::count(call.options, option) > 0;
}

TEST_CASE("controls: every option of an action has a row") {
  for (const CommandRow& row : commandRows())
    for (const CommandOption& option : row.optionsOn(Surface::kApi))
      CHECK_MESSAGE(findControl(option.key) != nullptr, option.spelling());
}

TEST_CASE("waivers: only the options that are needed are named") {
  const auto needs_both = [](const CommandCall& call) {
    return has(call, "--skip-unreachable") && has(call, "--allow-degraded");
  };
  CHECK(findWaivers({{"deploy"}}, false, needs_both) == Keys{"skip_unreachable", "allow_degraded"});
  CHECK(findWaivers({{"deploy"}, {}, {"--skip-unreachable"}}, false, needs_both) ==
        Keys{"allow_degraded"});
  CHECK(findWaivers({{"deploy"}}, false, [](const CommandCall&) { return false; }).empty());
}

TEST_CASE("waivers: each of two options that exclude each other is tried alone") {
  const auto needs_one = [](const CommandCall& call) {
    return has(call, "--stop") != has(call, "--leave");
  };
  CHECK(findWaivers({{"drain"}}, true, needs_one) == Keys{"leave", "stop"});
  CHECK(findWaivers({{"drain"}}, false, needs_one).empty());
}

TEST_CASE("waivers: a way that loses data is named only if there is no other") {
  const auto can_keep = [](const CommandCall& call) {
    return has(call, "--keep-data") ? has(call, "--leave") : has(call, "--without-data");
  };
  CHECK(findWaivers({{"drain"}}, true, can_keep) == Keys{"leave", "keep_data"});
  CHECK(findWaivers({{"drain"}, {}, {"--leave"}}, true, can_keep) == Keys{"keep_data"});
  const auto must_lose = [](const CommandCall& call) { return has(call, "--without-data"); };
  CHECK(findWaivers({{"migrate"}}, false, must_lose) == Keys{"without_data"});
}

TEST_CASE("waivers: a token is not advised an option that it may not use") {
  CommandCall call{{"restart"}};
  call.reader = std::make_shared<Principal>(Principal{"pager", ops::TokenRole::kOnCall});
  const auto needs = [&](const char* option) {
    return findWaivers(call, false, [&](const CommandCall& one) { return has(one, option); });
  };
  CHECK(needs("--allow-degraded").empty());
  CHECK(needs("--skip-unreachable") == Keys{"skip_unreachable"});
}

}  // namespace
}  // namespace cctl::serve::waivers_test
