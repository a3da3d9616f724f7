#include "model/compose/words.h"

#include <algorithm>
#include <cctype>
#include <charconv>
#include <filesystem>
#include <map>

#include "base/split.h"
#include "model/compose/origin.h"
#include "model/core/names.h"
#include "model/parse/schema.h"

namespace cctl::compose {
namespace {

// Numbers, each followed by its unit, are added up.
std::optional<uint64_t> sumOfUnits(std::string_view text,
                                   const std::map<std::string, double>& units) {
  if (text.empty()) return std::nullopt;
  double sum = 0;
  while (!text.empty()) {
    double number = 0;
    const auto [end, error] =
        std::from_chars(text.begin(), text.end(), number, std::chars_format::fixed);
    text.remove_prefix(static_cast<size_t>(end - text.begin()));
    if (text.starts_with(' ')) text.remove_prefix(1);
    const auto unit = units.find(toLowerAscii(text.substr(0, text.find_first_of("0123456789"))));
    if (error != std::errc() || number < 0 || unit == units.end()) return std::nullopt;
    text.remove_prefix(unit->first.size());
    sum += number * unit->second;
  }
  return sum < 1e15 ? std::optional(static_cast<uint64_t>(sum)) : std::nullopt;
}

// Empty if it is invalid.
std::vector<int> portRange(std::string_view text) {
  const std::vector<std::string_view> ends = splitAt(text, "-");
  const auto first = parseInteger(ends.front());
  const auto last = parseInteger(ends.back());
  std::vector<int> ports;
  if (ends.size() <= 2 && first && last && *last <= 65535)
    for (int64_t port = *first; port <= *last; ++port) ports.push_back(static_cast<int>(port));
  return ports;
}

char unescapedChar(char c) {
  if (c == 'n') return '\n';
  return c == 't' ? '\t' : c;
}

// Builds words from the characters of a text, which keep their origins.
class MarkedWords {
 public:
  explicit MarkedWords(Origins origins) : origins_(std::move(origins)) {}

  void begin() {
    endPart();
    words_.emplace_back();
  }
  void append(char c, size_t offset) {
    std::string_view name;
    if (const auto after = origins_.upper_bound(offset); after != origins_.begin())
      if (const auto& [at, origin] = *std::prev(after); offset < at + origin.size)
        name = origin.name;
    if (name != name_) endPart();
    name_ = name;
    part_ += c;
  }
  Words finish() {
    endPart();
    return std::move(words_);
  }

 private:
  void endPart() {
    if (!part_.empty()) words_.back() += withOrigin(name_, std::exchange(part_, {}));
  }

  const Origins origins_;
  Words words_;
  std::string part_;
  std::string_view name_;
};

std::string_view takeLastField(std::string_view& text) {
  const size_t colon = text.rfind(':');
  const std::string_view field = text.substr(colon + 1);
  text = text.substr(0, colon == std::string_view::npos ? 0 : colon);
  return field;
}

}  // namespace

bool isOneOf(std::string_view word, std::string_view list) {
  return std::ranges::count(splitAt(list, " "), word) > 0;
}

bool containsAny(std::string_view text, std::string_view list) {
  return std::ranges::any_of(splitAt(list, " "),
                             [&](std::string_view word) { return text.contains(word); });
}

bool isLetterOrDigit(char c) { return std::isalnum(static_cast<unsigned char>(c)) != 0; }

std::string plainName(std::string_view text, size_t longest) {
  std::string name;
  for (const char c : toLowerAscii(text))
    if (isLetterOrDigit(c) || !name.empty()) name += isLetterOrDigit(c) || c == '_' ? c : '-';
  return name.empty() ? "unnamed" : name.substr(0, longest);
}

std::string parentPath(const std::string& path) { return joinPath(path, ".."); }
std::string baseName(const std::string& path) { return path.substr(path.rfind('/') + 1); }

std::string joinPath(const std::string& dir, const std::string& path) {
  std::string joined = (std::filesystem::path(dir) / path).lexically_normal().string();
  if (joined.size() > 1 && joined.back() == '/') joined.pop_back();
  return joined;
}

bool isAtOrBelow(const std::string& path, const std::string& dir) {
  return (path + "/").starts_with(dir + "/");
}

Result<Words> splitCommand(std::string_view marked) {
  const std::string text = plainText(marked);
  MarkedWords words(originsIn(marked));
  bool in_word = false;
  char quote = 0;
  for (size_t i = 0; i < text.size(); ++i) {
    const char c = text[i];
    if (quote == 0 && std::isspace(static_cast<unsigned char>(c)) != 0) {
      in_word = false;
      continue;
    }
    if (quote == 0 && std::string_view(";&|<>").contains(c))
      return fail(
          Code::kBadInput,
          "no shell runs it, so Compose drops all from the '{}' on; remove that part, or use sh -c",
          c);
    if (!std::exchange(in_word, true)) words.begin();
    if (c == '\\' && quote != '\'' && i + 1 < text.size()) {
      ++i;
      words.append(unescapedChar(text[i]), i);
    } else if (c == quote) {
      quote = 0;
    } else if (quote == 0 && (c == '"' || c == '\'')) {
      quote = c;
    } else {
      words.append(c, i);
    }
  }
  if (quote != 0) return fail(Code::kBadInput, "a quote is not closed");
  return words.finish();
}

Result<bool> parseFlag(std::string_view text) {
  if (isOneOf(toLowerAscii(text), "true yes y on")) return true;
  if (isOneOf(toLowerAscii(text), "false no n off")) return false;
  return fail(Code::kBadInput, "\"{}\" is neither true nor false", printable(text));
}

Result<Millis> parseTimeSpan(std::string_view text) {
  if (text == "0") return Millis(0);
  if (const auto millis = sumOfUnits(text, {{"ns", 1e-6},
                                            {"us", 1e-3},
                                            {"ms", 1},
                                            {"s", 1e3},
                                            {"m", 6e4},
                                            {"h", 36e5},
                                            {"d", 864e5}}))
    return Millis(static_cast<int64_t>(*millis));
  return fail(Code::kBadInput, "\"{}\" is not a duration such as 10s or 1m30s", printable(text));
}

Result<uint64_t> parseByteCount(std::string_view text) {
  std::map<std::string, double> units;
  double factor = 1;
  for (const char* prefix : {"", "k", "m", "g", "t"}) {
    for (const char* suffix : {"", "b", "ib"}) units[std::string(prefix) + suffix] = factor;
    factor *= 1024;
  }
  if (const auto bytes = sumOfUnits(text, units)) return *bytes;
  return fail(Code::kBadInput, "\"{}\" is not a size such as 512m or 2gb", printable(text));
}

std::string exactSize(uint64_t bytes) {
  const char* unit = "";
  for (const char* larger : {"K", "M", "G"}) {
    if (bytes == 0 || bytes % 1024 != 0) break;
    bytes /= 1024;
    unit = larger;
  }
  return fmt::format("{}{}", bytes, unit);
}

Result<std::vector<PortMapping>> parsePorts(std::string_view text) {
  std::string_view rest = text.substr(0, text.find('/'));
  const std::string protocol = toLowerAscii(text.substr(rest.size()));
  const std::vector<int> inside = portRange(takeLastField(rest));
  const std::string_view host = takeLastField(rest);
  const std::vector<int> outside = host.empty() ? std::vector<int>(inside.size()) : portRange(host);
  if (inside.empty() || inside[0] == 0 || outside.empty() ||
      (inside.size() > 1 && inside.size() != outside.size()) ||
      (!protocol.empty() && !isOneOf(protocol, "/tcp /udp")) ||
      (!rest.empty() && !containsAny(rest, ". :")))
    return fail(Code::kBadInput, "\"{}\" is not a port such as 80, 8080:80 or 127.0.0.1:53:53/udp",
                printable(text));
  if (rest.starts_with('[')) rest = rest.substr(1, rest.size() - 2);
  std::vector<PortMapping> ports;
  for (size_t i = 0; i < inside.size(); ++i)
    ports.push_back({.inside = inside[i],
                     .udp = protocol == "/udp",
                     .host_port = outside[i],
                     .host_ip = std::string(rest)});
  return ports;
}

Result<ImageName> parseImageName(std::string_view text) {
  const std::string name(text.substr(0, text.find('@')));
  const size_t colon = name.find(':', name.rfind('/') + 1);
  const bool has_tag = colon != std::string::npos;
  ImageName image{name.substr(0, colon), has_tag ? name.substr(colon + 1) : "latest"};
  if (baseName(image.repository).empty() || image.version.empty() || !isLetterOrDigit(name[0]) ||
      text.find_first_of(" \t\n") != std::string_view::npos)
    return fail(Code::kBadInput, "\"{}\" is not an image such as postgres:17", printable(text));
  const bool is_version = parseVersion(image.version).has_value();
  image.is_tag = is_version && name == text;
  if (!is_version) image.version = "1";
  if (name != text && !has_tag) image.version = plainName(text.substr(text.rfind(':') + 1), 12);
  return image;
}

}  // namespace cctl::compose
