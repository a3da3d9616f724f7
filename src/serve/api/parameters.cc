#include "serve/api/parameters.h"

#include <algorithm>
#include <charconv>
#include <nlohmann/json.hpp>

#include "base/json.h"
#include "base/typed_time.h"
#include "http/message.h"

namespace cctl::serve {
namespace {

constexpr int kDefaultPageSize = 500;
constexpr int kLargestPageSize = 5'000;
constexpr int kLargestNumber = 1'000'000'000;

}  // namespace

Result<void> Parameters::add(const std::string& name, std::string value) {
  if (!values_.emplace(name, std::move(value)).second)
    return fail(Code::kUsage, "the parameter \"{}\" was given more than once", name);
  return {};
}

Result<void> Parameters::addBody(const std::string& body) {
  if (body.empty()) return {};
  const Result<Json> json = parseJson(body);
  if (!json) return fail(Code::kUsage, "the body must be a JSON object: {}", json.error().message);
  if (!json->is_object()) return fail(Code::kUsage, "the body must be a JSON object");
  for (const auto& member : json->items()) {
    const Json& value = member.value();
    if (value.is_structured() || value.is_null())
      return fail(Code::kUsage, "{}: expected a string, a number, true or false", member.key());
    CCTL_CHECK(add(member.key(), value.is_string() ? value.get<std::string>() : dumpJson(value)));
  }
  return {};
}

Result<void> Parameters::refuseOthers(std::string_view known) const {
  const std::string list = fmt::format(" {} ", known);
  for (const auto& [name, value] : values_)
    if (name.empty() || name.contains(' ') || !list.contains(fmt::format(" {} ", name)))
      return fail(Code::kUsage, "unknown parameter \"{}\"; this request takes: {}", name,
                  known.empty() ? "none" : known);
  return {};
}

std::string Parameters::text(const std::string& name) const {
  return has(name) ? values_.at(name) : "";
}

Result<bool> Parameters::flag(const std::string& name) const {
  const std::string value = text(name);
  if (!has(name) || value == "false" || value == "0") return false;
  if (value.empty() || value == "true" || value == "1") return true;
  return fail(Code::kUsage, "{}: expected true or false, got \"{}\"", name, value);
}

Result<int> Parameters::number(const std::string& name, int fallback, int least, int most) const {
  if (!has(name)) return fallback;
  const std::string& value = values_.at(name);
  const char* end = value.data() + value.size();
  int parsed = 0;
  const auto outcome = std::from_chars(value.data(), end, parsed);
  if (outcome.ec != std::errc() || outcome.ptr != end || parsed < least || parsed > most)
    return fail(Code::kUsage, "{}: expected an integer from {} to {}, got \"{}\"", name, least,
                most, value);
  return parsed;
}

Result<std::string> Parameters::choice(const std::string& name,
                                       std::span<const std::string_view> choices) const {
  if (!has(name) || std::find(choices.begin(), choices.end(), text(name)) != choices.end())
    return text(name);
  return fail(Code::kUsage, "{}: expected one of {}, got \"{}\"", name, fmt::join(choices, ", "),
              text(name));
}

Result<std::optional<WallTime>> Parameters::time(const std::string& name, WallTime now) const {
  if (!has(name)) return std::nullopt;
  if (const auto ago = parseTypedDuration(text(name))) return now - *ago;
  if (const auto at = parseTypedTime(text(name))) return *at;
  return fail(
      Code::kUsage,
      "{}: expected a duration such as 10m or a time such as 2026-11-23T10:00:00Z, got \"{}\"",
      name, text(name));
}

Result<Millis> Parameters::duration(const std::string& name, Millis most) const {
  if (!has(name)) return Millis(0);
  const Result<Millis> parsed = parseTypedDuration(text(name));
  if (!parsed || *parsed > most)
    return fail(Code::kUsage, "{}: expected a duration such as 30s, up to {}, got \"{}\"", name,
                formatDuration(most), text(name));
  return *parsed;
}

bool Filter::covers(std::string_view service_name, std::string_view host_name) const {
  return (!service || service->str() == service_name) && (!host || host->str() == host_name);
}

bool Filter::searchFinds(std::initializer_list<std::string_view> texts) const {
  return search.empty() || std::any_of(texts.begin(), texts.end(), [this](std::string_view text) {
           return http::lowerCase(text).contains(search);
         });
}

Result<Filter> filterOf(const Parameters& parameters) {
  Filter filter;
  if (parameters.has("service")) {
    CCTL_TRY(filter.service, parseServiceName(parameters.text("service")));
  }
  if (parameters.has("host")) {
    CCTL_TRY(filter.host, parseHostName(parameters.text("host")));
  }
  if (parameters.has("index")) {
    if (!filter.service)
      return fail(Code::kUsage, "the parameter index needs the parameter service");
    CCTL_TRY(filter.index, parameters.number("index", 0, 0, kLargestNumber));
  }
  filter.search = http::lowerCase(parameters.text("q"));
  filter.search.erase(filter.search.find_last_not_of(" \t\r\n") + 1);
  filter.search.erase(0, filter.search.find_first_not_of(" \t\r\n"));
  CCTL_TRY(const int offset, parameters.number("offset", 0, 0, kLargestNumber));
  CCTL_TRY(const int limit, parameters.number("limit", kDefaultPageSize, 1, kLargestPageSize));
  filter.offset = static_cast<size_t>(offset);
  filter.limit = static_cast<size_t>(limit);
  return filter;
}

}  // namespace cctl::serve
