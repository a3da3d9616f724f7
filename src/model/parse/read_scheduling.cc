#include "model/parse/read_scheduling.h"

#include <charconv>
#include <set>

#include "base/split.h"

namespace cctl {
namespace {

std::optional<int> parseWithin(std::string_view text, int least, int most) {
  int value = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), value);
  const bool is_whole = error == std::errc() && end == text.data() + text.size();
  return is_whole && value >= least && value <= most ? std::optional(value) : std::nullopt;
}

std::optional<int> readSigned(MapReader& limits, const char* key, int least, int most) {
  const Node* node = limits.find(key);
  if (node == nullptr) return std::nullopt;
  const auto parse = [&](std::string_view text) -> Result<int> {
    const bool has_plus = text.starts_with('+') && !text.starts_with("+-");
    if (const auto value = parseWithin(text.substr(has_plus ? 1 : 0), least, most)) return *value;
    return fail(Code::kBadInput, "\"{}\" is not a whole number from {} to {}", printable(text),
                least, most);
  };
  return readParsed(*node, limits.nameOf(key), parse, limits.problems());
}

// "0-3,8", as taskset(1) writes it.
Result<std::set<int>> parseCpuList(std::string_view text) {
  std::set<int> cpus;
  for (std::string_view part : splitAt(text, ",")) {
    part.remove_prefix(std::min(part.find_first_not_of(' '), part.size()));
    const std::vector<std::string_view> ends = splitAt(part, "-");
    const auto first = parseWithin(ends.front(), 0, Scheduling::kHighestCpu);
    const auto last = parseWithin(ends.back(), first.value_or(0), Scheduling::kHighestCpu);
    if (!first || !last || ends.size() > 2)
      return fail(Code::kBadInput,
                  "\"{}\" is not a list of CPUs from 0 to {}; write like \"0-3,8\", or use "
                  "`limits.cpu` for an amount of CPU time",
                  printable(text), Scheduling::kHighestCpu);
    for (int cpu = *first; cpu <= *last; ++cpu) cpus.insert(cpu);
  }
  return cpus;
}

std::vector<int> readCpus(const Node& node, Problems& problems) {
  std::set<int> cpus;
  const auto add = [&](const Node& item) {
    if (auto more = readParsed(item, "limits.cpus", parseCpuList, problems)) cpus.merge(*more);
  };
  if (!node.isSequence())
    add(node);
  else if (node.items().empty())
    problems.add(node.where(), "limits.cpus: the list is empty", "name a CPU, or remove the key");
  for (const Node& item : node.items()) add(item);
  return {cpus.begin(), cpus.end()};
}

}  // namespace

Scheduling readScheduling(MapReader& limits) {
  Scheduling scheduling{.nice = readSigned(limits, "nice", -20, 19)};
  if (const Node* cpus = limits.find("cpus")) scheduling.cpus = readCpus(*cpus, limits.problems());
  scheduling.oom_score = readSigned(limits, "oom_score", -1000, 1000);
  return scheduling;
}

}  // namespace cctl
