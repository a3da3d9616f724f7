#include "serve/consul/consul_query.h"

#include <algorithm>
#include <array>
#include <charconv>

#include "http/request.h"

namespace cctl::serve {
namespace {

constexpr Millis kLongestConsulWait = std::chrono::minutes(10);

// In milliseconds. Go has both the micro sign and the Greek letter.
constexpr auto kGoUnits = std::to_array<std::pair<std::string_view, double>>(
    {{"ns", 1e-6},
     {"us", 1e-3},
     {"\u00b5s", 1e-3},
     {"\u03bcs", 1e-3},
     {"ms", 1},
     {"s", 1e3},
     {"m", 6e4},
     {"h", 3.6e6},
     {"d", 8.64e7}});  // not Go's, but clusterctl's

// The syntax of Go's time.ParseDuration, such as "1m30s" or "1.5s". Rounds up. A negative duration
// counts as zero.
std::optional<Millis> parseGoDuration(std::string_view text) {
  constexpr std::string_view kNumeral = "0123456789.";
  constexpr double kLongest = 9.2e12;  // Go counts nanoseconds in 63 bits
  const bool is_negative = text.starts_with('-');
  if (is_negative || text.starts_with('+')) text.remove_prefix(1);
  if (text == "0") return Millis(0);
  double total = 0;
  do {
    const std::string_view digits = text.substr(0, text.find_first_not_of(kNumeral));
    text.remove_prefix(digits.size());
    const std::string_view name = text.substr(0, text.find_first_of(kNumeral));
    text.remove_prefix(name.size());
    double number = 0;
    const auto parsed = std::from_chars(digits.begin(), digits.end(), number);
    const auto* unit = std::find_if(kGoUnits.begin(), kGoUnits.end(),
                                    [&](const auto& one) { return one.first == name; });
    if (parsed.ec != std::errc() || parsed.ptr != digits.end() || unit == kGoUnits.end())
      return std::nullopt;
    total += number * unit->second;
  } while (!text.empty());
  if (total > kLongest) return std::nullopt;
  return std::chrono::ceil<Millis>(
      std::chrono::duration<double, std::milli>(is_negative ? 0 : total));
}

Result<Millis> consulDuration(const std::string& name, const std::string& value) {
  if (const auto duration = value.empty() ? Millis(0) : parseGoDuration(value)) return *duration;
  return fail(Code::kUsage, "{}: expected a duration such as 30s or 1m30s, got \"{}\"", name,
              value);
}

Result<bool> consulFlag(const std::string& name, const std::string& value) {
  const std::string word = http::lowerCase(value);
  if (word.empty() || word == "true" || word == "t" || word == "1") return true;
  if (word == "false" || word == "f" || word == "0") return false;
  return fail(Code::kUsage, "{}: expected true or false, got \"{}\"", name, value);
}

Result<void> readConsulParameter(const std::string& name, const std::string& value,
                                 ConsulQuery& query) {
  if (name == "index") {
    query.index = value;
  } else if (name == "dc") {
    query.datacenter = value;
  } else if (name == "tag") {
    query.tags.insert(http::lowerCase(value));
  } else if (name == "passing") {
    CCTL_TRY(query.passing, consulFlag(name, value));
  } else if (name == "node-meta") {
    const size_t colon = std::min(value.find(':'), value.size());
    query.node_meta[value.substr(0, colon)] = value.substr(std::min(colon + 1, value.size()));
  } else if (name == "wait") {
    CCTL_TRY(const Millis wait, consulDuration(name, value));
    if (wait > Millis(0)) query.wait = std::min(wait, kLongestConsulWait);
  } else if (name == "stale" || name == "cached") {
    query.max_stale = query.max_stale.value_or(Millis::max());
  } else if (name == "max_stale") {
    CCTL_TRY(const Millis most, consulDuration(name, value));
    if (most > Millis(0)) query.max_stale = most;
  } else if (name == "filter" && !value.empty()) {
    return fail(Code::kUsage, "filter expressions are not supported; use tag or node-meta");
  }
  return {};
}

}  // namespace

Result<ConsulQuery> parseConsulQuery(std::string_view target) {
  CCTL_TRY(const http::RequestTarget parsed, http::parseRequestTarget(target));
  ConsulQuery query;
  for (const auto& [name, value] : parsed.query)
    CCTL_CHECK(readConsulParameter(name, value, query));
  if (query.max_stale && http::findHeader(parsed.query, "consistent"))
    return fail(Code::kUsage, "consistent cannot be combined with stale, max_stale or cached");
  return query;
}

}  // namespace cctl::serve
