#include "model/core/output_mask.h"

#include <doctest/doctest.h>

#include <random>

namespace cctl {
namespace {

TEST_CASE("output mask: a secret is found as JSON loggers and URLs write it") {
  const OutputMask mask({"p\\ä/<\"s"});
  for (const char* form : {R"(p\\ä/<\"s)", R"(p\\\u00e4/<\"s)", R"(p\\ä/\u003c\"s)",
                           R"(p\\\u00e4\/<\"s)", "p%5C%C3%A4%2F%3C%22s"})
    CHECK(mask.apply(std::string("a ") + form + " b") == "a (secret) b");
}

TEST_CASE("output mask: nothing remains of secrets that overlap") {
  CHECK(OutputMask({"abcdef", "efghij"}).apply("<abcdefghij>") == "<(secret)>");
}

TEST_CASE("output mask: a short text that only begins a secret stays") {
  CHECK(OutputMask({"postgres-password"}, 8).apply("postgres") == "postgres");
}

TEST_CASE("output mask: text that nearly matches a long secret everywhere") {
  const std::string secret = std::string(200'000, 'a') + "b";
  const std::string text(1'000'000, 'a');
  CHECK((OutputMask({secret}).apply(text + secret) == text + "(secret)"));
}

std::string replacedNaively(const std::string& text, const Replacer::Labels& labels) {
  std::string shown;
  size_t hidden_until = 0;
  for (size_t at = 0; at < text.size(); ++at) {
    const bool is_hidden = at < hidden_until;
    std::string next(1, text[at]);
    for (const auto& [word, label] : labels)
      if (text.compare(at, word.size(), word) == 0) {
        hidden_until = std::max(hidden_until, at + word.size());
        next = label;
      }
    if (!is_hidden) shown += next;
  }
  return shown;
}

TEST_CASE("replacer: agrees with a naive search, however a stream is split") {
  for (unsigned seed = 1; seed <= 2'000; ++seed) {
    std::mt19937 random(seed);
    const auto word = [&](size_t longest) {
      std::string text(1 + random() % longest, 'a');
      for (char& c : text) c = "aab\xff"[random() % 4];
      return text;
    };
    const Replacer::Labels labels{{word(3), "1"}, {word(5), "2"}, {word(8), "3"}};
    const Replacer replacer(labels);
    Replacer::Scan scan;
    std::string text;
    std::string streamed;
    while (text.size() < 40) {
      const std::string part = word(6);
      text += part;
      streamed += replacer.feed(scan, part);
    }
    streamed += replacer.finish(scan);
    CAPTURE(seed);
    REQUIRE(streamed == replacedNaively(text, labels));
    REQUIRE(replacer.apply(text) == streamed);
  }
}

}  // namespace
}  // namespace cctl
