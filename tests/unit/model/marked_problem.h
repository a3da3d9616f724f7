// Checks the text and the place of an error in an inventory.
#pragma once

#include <doctest/doctest.h>

#include <algorithm>
#include <string>

#include "inventory_fixture.h"

namespace cctl::fixture {

// Exactly one of the two files has a `^`, which is removed. Loading them must give one error, at
// that place and with `expected` in its text.
inline void checkMarkedProblem(std::string cluster, std::string manifest,
                               const std::string& expected) {
  const bool in_cluster = cluster.contains('^');
  std::string& text = in_cluster ? cluster : manifest;
  const std::string before = text.substr(0, text.find('^'));
  text.erase(before.size(), 1);
  const Location where{in_cluster ? "inv/cluster.yaml" : "inv/services/s.yaml",
                       static_cast<int>(std::count(before.begin(), before.end(), '\n')) + 1,
                       static_cast<int>(before.size() - before.rfind('\n'))};
  const std::vector<Problem> problems = load(cluster, manifest).problems;
  INFO(text, "\n", textOf(problems));
  CHECK(problems.size() == 1);
  CHECK(textOf(problems).starts_with(where.text() + ": "));
  CHECK(textOf(problems).contains(expected));
}

}  // namespace cctl::fixture
