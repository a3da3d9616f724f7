#include "model/parse/read_limits.h"

#include "model/parse/schema.h"

namespace cctl {

// The sign is required, so that 0.9 or 1 cannot be mistaken for a fraction.
Result<int> parsePercentage(std::string_view text) {
  const auto value =
      text.ends_with('%') ? parseInteger(text.substr(0, text.size() - 1)) : std::nullopt;
  if (value && *value >= 1 && *value <= 99) return static_cast<int>(*value);
  return fail(Code::kBadInput, "\"{}\" is not a percentage from 1% to 99%", printable(text));
}

ErrorLimit readErrorLimit(const Node& node, Problems& problems) {
  ErrorLimit limit;
  if (isKeyword(node, "off", "upgrade.errors", problems)) return {.is_on = false};
  if (!node.isMap()) {
    const auto parse = [](std::string_view text) {
      return parsePercentage(text).transform_error(
          [](const Error& error) { return Error{error.code, error.message + ", or off"}; });
    };
    return {.percent = readParsed(node, "upgrade.errors", parse, problems)};
  }
  MapReader map(node, "service:upgrade.errors", problems);
  if (const Node* above = map.find("above"))
    limit.percent = readParsed(*above, "upgrade.errors.above", parsePercentage, problems);
  if (const Node* time = map.find("for"))
    limit.time = readDuration(*time, "upgrade.errors.for", std::chrono::seconds(1),
                              std::chrono::hours(1), problems);
  map.finish();
  return limit;
}

}  // namespace cctl
