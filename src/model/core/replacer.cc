#include "model/core/replacer.h"

#include <algorithm>
#include <utility>

namespace cctl {

Replacer::Replacer(const Labels& labels, size_t shortest_start)
    : states_(1), shortest_start_(shortest_start) {
  // In sorted order, a string comes before those that it begins, so its state has its own label.
  for (const auto& [text, label] : labels) insert(text, label);
  linkSuffixes();
}

void Replacer::insert(std::string_view text, const char* label) {
  uint32_t state = 0;
  for (const char c : text) {
    const auto byte = static_cast<unsigned char>(c);
    uint32_t next = childOf(state, byte);
    if (next == 0) {
      next = static_cast<uint32_t>(states_.size());
      states_.push_back({.label = label,
                         .length = states_[state].length + 1,
                         .sibling = std::exchange(states_[state].child, next),
                         .byte = byte});
      if (state == 0) first_[byte] = next;
    }
    state = next;
  }
  states_[state].match = state;
}

// Shorter prefixes first, because each link follows from theirs.
void Replacer::linkSuffixes() {
  std::vector<uint32_t> queue{0};
  for (size_t i = 0; i < queue.size(); ++i) {
    const uint32_t parent = queue[i];
    for (uint32_t child = states_[parent].child; child != 0; child = states_[child].sibling) {
      State& state = states_[child];
      if (parent != 0) state.fallback = step(states_[parent].fallback, state.byte);
      if (state.match == 0) state.match = states_[state.fallback].match;
      queue.push_back(child);
    }
  }
}

uint32_t Replacer::childOf(uint32_t state, unsigned char byte) const {
  if (state == 0) return first_[byte];
  uint32_t child = states_[state].child;
  while (child != 0 && states_[child].byte != byte) child = states_[child].sibling;
  return child;
}

uint32_t Replacer::step(uint32_t state, unsigned char byte) const {
  for (; state != 0; state = states_[state].fallback)
    if (const uint32_t child = childOf(state, byte); child != 0) return child;
  return first_[byte];
}

void Replacer::addMatch(Scan& scan, uint32_t state, size_t end) const {
  const size_t begin = end - states_[state].length;
  while (!scan.matches.empty() && scan.matches.back().begin >= begin) scan.matches.pop_back();
  scan.matches.push_back({begin, end, states_[state].label});
  scan.has_replaced = true;
}

// No later match can begin before `until`.
std::string Replacer::release(Scan& scan, size_t until) {
  const size_t start = scan.done;
  std::string shown;
  for (; !scan.matches.empty() && scan.matches.front().begin < until; scan.matches.pop_front()) {
    const Scan::Match& match = scan.matches.front();
    if (match.begin >= scan.done)
      shown.append(scan.held, scan.done - start, match.begin - scan.done).append(match.label);
    scan.done = match.end;
  }
  until = std::max(until, scan.done);
  shown.append(scan.held, scan.done - start, until - scan.done);
  scan.held.erase(0, until - start);
  scan.done = until;
  return shown;
}

std::string Replacer::feed(Scan& scan, std::string_view bytes) const {
  size_t end = scan.done + scan.held.size();
  scan.held += bytes;
  for (const char c : bytes) {
    scan.state = step(scan.state, static_cast<unsigned char>(c));
    ++end;
    if (const uint32_t match = states_[scan.state].match; match != 0) addMatch(scan, match, end);
  }
  while (scan.state != 0 && states_[scan.state].child == 0)  // complete, so it need not wait
    scan.state = states_[scan.state].fallback;
  return release(scan, end - states_[scan.state].length);
}

std::string Replacer::finish(Scan& scan) const {
  const size_t end = scan.done + scan.held.size();
  if (states_[scan.state].length >= shortest_start_) addMatch(scan, scan.state, end);
  scan.state = 0;
  return release(scan, end);
}

std::string Replacer::apply(std::string_view text) const {
  if (states_.size() == 1) return std::string(text);
  Scan scan;
  std::string shown = feed(scan, text);
  shown += finish(scan);
  return shown;
}

}  // namespace cctl
