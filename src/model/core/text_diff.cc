#include "model/core/text_diff.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstdint>
#include <optional>
#include <tuple>
#include <vector>

namespace cctl {
namespace {

constexpr size_t kContext = 3;
constexpr size_t kMostEdits = 4096;  // the search needs memory for the square of their number

using Lines = std::vector<std::string_view>;

struct Edit {
  char sign = ' ';  // ' ', '-' or '+'
  std::string_view line;
};

Lines linesOf(std::string_view text) {
  Lines lines;
  while (!text.empty()) {
    const size_t end = std::min(text.find('\n'), text.size() - 1) + 1;
    lines.push_back(text.substr(0, end));
    text.remove_prefix(end);
  }
  return lines;
}

void addAll(std::vector<Edit>& edits, char sign, const Lines& lines, size_t from, size_t to) {
  for (size_t i = from; i < to; ++i) edits.push_back({sign, lines[i]});
}

// The search of Myers (1986) for the fewest edits. rounds[d][a] is how many old lines can be
// passed with d edits, of which a are additions.
using Rounds = std::vector<std::vector<uint32_t>>;

bool endsWithAddition(const Rounds& rounds, size_t edits, size_t added) {
  return added == edits || (added > 0 && rounds[edits - 1][added] < rounds[edits - 1][added - 1]);
}

// Returns the number of additions, or nullopt if the texts differ in too many lines.
std::optional<size_t> searchEdits(const Lines& old_lines, const Lines& new_lines, Rounds& rounds) {
  for (size_t edits = 0; edits <= kMostEdits; ++edits) {
    rounds.emplace_back(edits + 1);
    for (size_t added = 0; added <= edits; ++added) {
      size_t i = edits == 0                               ? 0
                 : endsWithAddition(rounds, edits, added) ? rounds[edits - 1][added - 1]
                                                          : rounds[edits - 1][added] + 1;
      size_t j = i + added - (edits - added);
      while (i < old_lines.size() && j < new_lines.size() && old_lines[i] == new_lines[j]) ++i, ++j;
      rounds[edits][added] = static_cast<uint32_t>(i);
      if (i == old_lines.size() && j == new_lines.size()) return added;
    }
  }
  return std::nullopt;
}

// The part between the common head and the common tail.
void compareMiddle(const Lines& old_lines, const Lines& new_lines, std::vector<Edit>& edits) {
  Rounds rounds;
  const std::optional<size_t> additions = searchEdits(old_lines, new_lines, rounds);
  if (!additions) {
    addAll(edits, '-', old_lines, 0, old_lines.size());
    addAll(edits, '+', new_lines, 0, new_lines.size());
    return;
  }
  std::vector<Edit> backwards;
  size_t i = old_lines.size(), j = new_lines.size();
  for (size_t left = rounds.size() - 1, added = *additions; left > 0; --left) {
    const bool adds = endsWithAddition(rounds, left, added);
    const size_t after_edit = adds ? rounds[left - 1][added - 1] : rounds[left - 1][added] + 1;
    for (; i > after_edit; --j) backwards.push_back({' ', old_lines[--i]});
    backwards.push_back(adds ? Edit{'+', new_lines[--j]} : Edit{'-', old_lines[--i]});
    if (adds) --added;
  }
  addAll(edits, ' ', old_lines, 0, i);
  edits.insert(edits.end(), backwards.rbegin(), backwards.rend());
}

std::vector<Edit> compare(const Lines& old_lines, const Lines& new_lines) {
  const size_t least = std::min(old_lines.size(), new_lines.size());
  size_t head = 0, tail = 0;
  while (head < least && old_lines[head] == new_lines[head]) ++head;
  while (tail < least - head &&
         old_lines[old_lines.size() - 1 - tail] == new_lines[new_lines.size() - 1 - tail])
    ++tail;
  const auto middle = [&](const Lines& lines) {
    return Lines(lines.begin() + static_cast<std::ptrdiff_t>(head),
                 lines.end() - static_cast<std::ptrdiff_t>(tail));
  };
  std::vector<Edit> edits;
  addAll(edits, ' ', old_lines, 0, head);
  compareMiddle(middle(old_lines), middle(new_lines), edits);
  addAll(edits, ' ', old_lines, old_lines.size() - tail, old_lines.size());
  return edits;
}

// "12,3", or the line before when there are none (diff(1)).
std::string rangeText(size_t first, size_t count) {
  if (count == 1) return std::to_string(first);
  return fmt::format("{},{}", count == 0 ? first - 1 : first, count);
}

// Writes edits [from, to) as one hunk; the numbers are of its first lines.
std::string hunkText(const std::vector<Edit>& edits, size_t from, size_t to, size_t old_first,
                     size_t new_first) {
  size_t old_count = 0, new_count = 0;
  std::string text;
  for (size_t i = from; i < to; ++i) {
    old_count += edits[i].sign != '+' ? 1 : 0;
    new_count += edits[i].sign != '-' ? 1 : 0;
    text += edits[i].sign;
    text += edits[i].line;
    if (edits[i].line.back() != '\n') text += "\n\\ No newline at end of file\n";
  }
  return fmt::format("@@ -{} +{} @@\n", rangeText(old_first, old_count),
                     rangeText(new_first, new_count)) +
         text;
}

// Where the hunk that begins with the change at `at` ends: behind the last change that is near.
size_t hunkEnd(const std::vector<Edit>& edits, size_t at) {
  size_t last = at;
  for (size_t i = at; i < edits.size() && i <= last + 2 * kContext + 1; ++i)
    if (edits[i].sign != ' ') last = i;
  return std::min(edits.size(), last + kContext + 1);
}

// Replaces the lines [from, to) of the old text.
struct LineChange {
  size_t from = 0;
  size_t to = 0;
  std::string text{};
  bool operator==(const LineChange&) const = default;
};

std::vector<LineChange> lineChanges(const Lines& old_lines, const Lines& new_lines) {
  std::vector<LineChange> changes;
  size_t line = 0;
  for (const Edit& edit : compare(old_lines, new_lines)) {
    if (edit.sign != ' ' && (changes.empty() || changes.back().to != line))
      changes.push_back({line, line});
    if (edit.sign != '+') ++line;
    if (edit.sign == '+') changes.back().text += edit.line;
    if (edit.sign == '-') changes.back().to = line;
  }
  return changes;
}

}  // namespace

std::string mergeLines(std::string_view base, std::string_view ours, std::string_view theirs) {
  const Lines lines = linesOf(base);
  std::vector<LineChange> changes = lineChanges(lines, linesOf(ours));
  for (const LineChange& next : lineChanges(lines, linesOf(theirs)))
    if (std::ranges::none_of(changes, [&](const LineChange& one) {
          return one == next || (one.from < next.to && next.from < one.to);
        }))
      changes.push_back(next);
  std::ranges::stable_sort(changes, [](const LineChange& a, const LineChange& b) {
    return std::tuple(a.from, a.to, b.text.find_first_not_of(' ')) <
           std::tuple(b.from, b.to, a.text.find_first_not_of(' '));
  });
  changes.push_back({lines.size(), lines.size()});
  std::string merged;
  size_t done = 0;
  for (const LineChange& change : changes) {
    for (; done < change.from; ++done) merged += lines[done];
    if (!change.text.empty() && !merged.empty() && merged.back() != '\n') merged += '\n';
    merged += change.text;
    done = change.to;
  }
  return merged;
}

std::string unifiedDiff(std::string_view old_name, std::string_view new_name,
                        std::string_view old_text, std::string_view new_text) {
  if (old_text == new_text) return {};
  const std::vector<Edit> edits = compare(linesOf(old_text), linesOf(new_text));
  std::string text = fmt::format("--- {}\n+++ {}\n", old_name, new_name);
  size_t old_line = 1, new_line = 1, done = 0;
  for (size_t at = 0; at < edits.size();) {
    if (edits[at].sign == ' ') {
      ++at;
      continue;
    }
    const size_t from = std::max(done, at - std::min(at, kContext)), to = hunkEnd(edits, at);
    for (; done < from; ++done) ++old_line, ++new_line;  // all of them unchanged
    text += hunkText(edits, from, to, old_line, new_line);
    for (; done < to; ++done) {
      old_line += edits[done].sign != '+' ? 1 : 0;
      new_line += edits[done].sign != '-' ? 1 : 0;
    }
    at = to;
  }
  return text;
}

}  // namespace cctl
