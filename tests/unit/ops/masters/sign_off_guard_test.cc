#include "ops/masters/sign_off_guard.h"

#include <doctest/doctest.h>

#include "ops/masters/signer_drift.h"

namespace cctl::ops::sign_off_guard_test {
namespace {

TEST_CASE("sign-off: settings that admit more releases are weaker") {
  const SignOffRule current{{true, "", {"a", "b"}, 2}, ""};
  const auto weakening = [&](SignOff next) { return weakeningOf(current, {std::move(next), ""}); };
  CHECK(weakening({true, "moved", {"b"}, 3}).empty());
  CHECK(weakening({false, "", {"a"}, 2}) == "requires no signature");
  CHECK(weakening({true, "", {"a"}, 1}) == "lowers `count` from 2 to 1");
  CHECK(weakening({true, "", {}, 2}) == "widens `by`");
  CHECK(weakening({true, "", {"a", "c"}, 2}) == "widens `by`");
  CHECK(weakeningOf({}, current).empty());
}

TEST_CASE("sign-off: a revoked or expired key does not return in passing") {
  const std::string key =
      " ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIC+ELr8gRRpKaQPJpcOEj2na0djwBCWMrQ17bMm2SWZ0\n";
  const std::string other =
      " ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIBQOLviB4+3n9ZrIiMINC1N6M8N6QZ1rQJlIrGPCuvy7\n";
  const auto is_weaker = [](const std::string& current, const std::string& next) {
    const SignOff required{true, "", {}, 1};
    return !weakeningOf({required, current}, {required, next}).empty();
  };
  const std::string ann = "ann" + key;
  const std::string expired = "ann valid-before=\"20200101Z\"" + key;
  CHECK(is_weaker(ann, ann + "bob" + other));
  CHECK(is_weaker(ann, "ann" + other));
  CHECK(is_weaker(ann, "ann cert-authority" + key));
  CHECK(is_weaker(expired, ann));
  CHECK_FALSE(is_weaker(ann, expired));
  CHECK_FALSE(is_weaker("bob" + other + ann, "# QA\n" + ann));

  const auto revoked = [](const std::string& masters, const std::string& checkout) {
    const SignOff required{true, "", {}, 1};
    return revokedSigners({required, masters}, {required, checkout}, SystemClock().wall());
  };
  const std::set<std::string> only_ann{"ann"};
  CHECK(revoked(ann + "bob" + other, "bob" + other) == only_ann);
  CHECK(revoked(ann, "ann" + other) == only_ann);
  CHECK(revoked(ann, expired) == only_ann);
  CHECK(revoked(expired, "bob" + other).empty());
  CHECK(revoked(ann, "ann@example.com" + key + "bob" + other).empty());
}

}  // namespace
}  // namespace cctl::ops::sign_off_guard_test
