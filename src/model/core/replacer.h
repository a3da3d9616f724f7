// Replaces many strings at once, in time linear in the text (Aho-Corasick). Pure.
#pragma once

#include <array>
#include <cstdint>
#include <deque>
#include <map>
#include <string>
#include <string_view>
#include <vector>

namespace cctl {

// No byte of any occurrence remains. Overlapping occurrences share the first one's label.
class Replacer {
 public:
  using Labels = std::map<std::string, const char*>;  // what replaces each string

  // The progress through one text. Offsets count from its start.
  struct Scan {
    struct Match {
      size_t begin, end;
      const char* label;
    };
    uint32_t state = 0;
    size_t done = 0;     // the text before it has been returned or replaced
    std::string held{};  // the text after `done`
    std::deque<Match> matches{};
    bool has_replaced = false;
  };

  // A text that ends with at least `shortest_start` bytes of a string loses those too.
  explicit Replacer(const Labels& labels, size_t shortest_start = SIZE_MAX);

  std::string apply(std::string_view text) const;
  // Holds back an end that may belong to an occurrence, until the next call.
  std::string feed(Scan& scan, std::string_view bytes) const;
  std::string finish(Scan& scan) const;

 private:
  // A prefix of some string. State 0 is the empty prefix, and also stands for "none".
  struct State {
    const char* label = nullptr;  // of the first string with this prefix
    uint32_t length = 0;
    uint32_t child = 0;
    uint32_t sibling = 0;
    uint32_t fallback = 0;  // its longest proper suffix that is a state
    uint32_t match = 0;     // its longest suffix that is a whole string
    unsigned char byte = 0;
  };

  void insert(std::string_view text, const char* label);
  void linkSuffixes();
  uint32_t childOf(uint32_t state, unsigned char byte) const;
  uint32_t step(uint32_t state, unsigned char byte) const;
  void addMatch(Scan& scan, uint32_t state, size_t end) const;
  static std::string release(Scan& scan, size_t until);

  std::vector<State> states_;
  std::array<uint32_t, 256> first_{};  // the children of state 0, where most steps begin
  size_t shortest_start_;
};

}  // namespace cctl
