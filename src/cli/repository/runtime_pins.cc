#include "cli/repository/runtime_pins.h"

#include <algorithm>
#include <charconv>
#include <nlohmann/json.hpp>
#include <set>

#include "base/json.h"
#include "base/split.h"
#include "cli/repository/procfile.h"

namespace cctl::cli {
namespace {

constexpr char kVersionDigits[] = "0123456789";
constexpr char kRangeOperators[] = "<>=!^~";

struct PinPlace {
  const char* program;
  const char* file;
  std::string_view key;  // the start of the line, or a JSON pointer
};
constexpr PinPlace kPinPlaces[] = {
    {"/usr/bin/python3", ".python-version", ""},
    {"/usr/bin/python3", "runtime.txt", "python-"},
    {"/usr/bin/python3", ".tool-versions", "python "},
    {"/usr/bin/python3", "Pipfile", "python_version "},
    {"/usr/bin/python3", "pyproject.toml", "requires-python"},
    {"/usr/bin/python3", "pyproject.toml", "python ="},
    {"node", ".nvmrc", ""},
    {"node", ".node-version", ""},
    {"node", ".tool-versions", "nodejs "},
    {"node", "package.json", "/engines/node"},
    {"ruby", ".ruby-version", ""},
    {"ruby", ".tool-versions", "ruby "},
    {"ruby", "Gemfile", "ruby \""},
    {"ruby", "Gemfile", "ruby '"},
};

// Empty if the text has none.
std::string pinIn(const std::string& text, std::string_view key) {
  if (key.starts_with('/')) {
    const Json json = parseJson(text).value_or(Json());
    const Json::json_pointer at{std::string(key)};
    return json.contains(at) && json.at(at).is_string() ? json.at(at).get<std::string>() : "";
  }
  for (const std::string_view raw : splitAt(text, "\n")) {
    std::string_view line = withoutBlanks(raw.substr(0, raw.find('#')));
    if (line.empty() || !line.starts_with(key)) continue;
    line.remove_prefix(std::min(line.find_first_not_of(" =", key.size()), line.size()));
    std::string pin(line);
    std::erase_if(pin, [](char c) { return c == '"' || c == '\''; });
    return pin;
  }
  return "";
}

// {3, 11} for "Python 3.11", "v3.11" and "3.11.x".
std::vector<int> versionNumbersIn(std::string_view text) {
  text.remove_prefix(std::min(text.find_first_of(kVersionDigits), text.size()));
  std::vector<int> numbers;
  for (const std::string_view part : splitAt(text, ".")) {
    int number = 0;
    const auto read = std::from_chars(part.data(), part.data() + part.size(), number);
    if (read.ec == std::errc()) numbers.push_back(number);
    if (read.ec != std::errc() || read.ptr != part.data() + part.size()) break;
  }
  return numbers;
}

bool meetsBound(std::vector<int> version, std::string_view relation, std::string_view text) {
  const std::vector<int> bound = versionNumbersIn(text);
  if (bound.empty()) return text == "*" || text == "x" || text == "system";
  version.resize(bound.size());
  const auto is_compatible = [&](size_t fixed) {
    const auto count = static_cast<std::ptrdiff_t>(std::clamp<size_t>(fixed, 1, bound.size()));
    return version >= bound && std::equal(bound.begin(), bound.begin() + count, version.begin());
  };
  if (relation == "^") return is_compatible(1);
  if (relation == "~") return is_compatible(2);
  if (relation == "~>" || relation == "~=") return is_compatible(bound.size() - 1);
  if (relation == "!=") return version != bound;
  if (version == bound) return relation.empty() || relation.ends_with('=');
  return relation.starts_with(version < bound ? '<' : '>');
}

bool meetsAllBounds(const std::vector<int>& version, std::string_view bounds) {
  if (const size_t dash = bounds.find(" - "); dash != std::string_view::npos)
    return meetsBound(version, ">=", bounds.substr(0, dash)) &&
           meetsBound(version, "<=", bounds.substr(dash));
  std::string relation;  // a blank may follow it
  for (const std::string_view word : splitAt(bounds, " ,")) {
    const size_t end = word.find_first_not_of(kRangeOperators);
    relation += word.substr(0, end);
    if (end == std::string_view::npos) continue;
    if (!meetsBound(version, relation, word.substr(end))) return false;
    relation.clear();
  }
  return true;
}

}  // namespace

bool isInVersionRange(std::string_view version, std::string_view range) {
  return std::ranges::any_of(splitAt(range, "|"), [&](std::string_view bounds) {
    return !bounds.empty() && meetsAllBounds(versionNumbersIn(version), bounds);
  });
}

std::vector<std::string> findUnmetPins(const RepositoryFiles& files, const AskVersion& ask) {
  std::vector<std::string> unmet;
  std::set<std::string> reported;
  for (const PinPlace& place : kPinPlaces) {
    const std::string pin = pinIn(files.read(place.file).value_or(""), place.key);
    // An alias, such as lts/iron, does not show its version.
    if (versionNumbersIn(pin).empty() || reported.contains(place.program)) continue;
    const std::string version =
        fmt::to_string(fmt::join(versionNumbersIn(ask(place.program)), "."));
    if (!version.empty() && isInVersionRange(version, pin)) continue;
    reported.insert(place.program);
    unmet.push_back(fmt::format("{} asks for {}, but this machine's {} is {}", place.file, pin,
                                place.program, version.empty() ? "missing" : version));
  }
  return unmet;
}

}  // namespace cctl::cli
