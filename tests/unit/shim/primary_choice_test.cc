#include "shim/links/primary_choice.h"

#include <doctest/doctest.h>
#include <string>
#include <vector>

namespace cctl::shim {
namespace {

// A letter for each member's answer. Returns the choice after each round; "!" resets the others.
std::string choicesAfter(const std::vector<std::string>& rounds, PrimaryChoice choice = {}) {
  std::string text;
  for (const std::string& round : rounds) {
    std::map<int, RoleAnswer> answers;
    for (const char letter : round)
      answers.emplace(static_cast<int>(answers.size()),
                      static_cast<RoleAnswer>(std::string_view("?yns").find(letter)));
    choice = choosePrimary(answers, choice);
    text +=
        (choice.index ? std::to_string(*choice.index) : "-") + (choice.is_confirmed ? "! " : " ");
  }
  return text;
}

TEST_CASE("primary: a silent one keeps its clients until another claims the role") {
  CHECK(choicesAfter({"ynn", "snn", "sss", "syn", "yyn", "nyn"}) == "0! 0 0 1! - 1! ");
  CHECK(choicesAfter({"ynn", "nnn", "snn"}) == "0! - - ");
}

TEST_CASE("primary: only the first choice waits for every member") {
  CHECK(choicesAfter({"y??", "ysn", "ysn?"}) == "- 0! 0! ");
  CHECK(choicesAfter({"???", "n?n", "nsn"}, {.last = 1}) == "1 1 1 ");
}

}  // namespace
}  // namespace cctl::shim
