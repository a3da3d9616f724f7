#include "base/typed_time.h"

#include <algorithm>
#include <optional>

namespace cctl {
namespace {

constexpr char kDecimalDigits[] = "0123456789";

// Reads from the front of a text.
class TimeScanner {
 public:
  explicit TimeScanner(std::string_view text) : rest_(text) {}

  bool isAtEnd() const { return rest_.empty(); }
  bool skip(std::string_view word) {
    if (!rest_.starts_with(word)) return false;
    rest_.remove_prefix(word.size());
    return true;
  }
  std::string_view digits() {
    const std::string_view found = rest_.substr(0, rest_.find_first_not_of(kDecimalDigits));
    rest_.remove_prefix(found.size());
    return found;
  }
  // Of exactly `width` digits.
  std::optional<int> number(size_t width, int most) {
    if (rest_.size() < width || rest_.find_first_not_of(kDecimalDigits) < width) return {};
    const int value = std::stoi(std::string(rest_.substr(0, width)));
    rest_.remove_prefix(width);
    return value <= most ? std::optional(value) : std::nullopt;
  }

 private:
  std::string_view rest_;
};

std::optional<WallTime> scanDate(TimeScanner& text) {
  const auto year = text.number(4, 9999);
  const auto month = text.skip("-") ? text.number(2, 12) : std::nullopt;
  const auto day = text.skip("-") ? text.number(2, 31) : std::nullopt;
  if (!year || !month || !day) return std::nullopt;
  const std::chrono::year_month_day date = std::chrono::year(*year) / *month / *day;
  return date.ok() ? std::optional<WallTime>(std::chrono::sys_days(date)) : std::nullopt;
}

std::optional<Millis> scanTimeOfDay(TimeScanner& text) {
  const auto hour = text.number(2, 23);
  const auto minute = text.skip(":") ? text.number(2, 59) : std::nullopt;
  const auto second = text.skip(":") ? text.number(2, 60) : 0;
  if (!hour || !minute || !second) return std::nullopt;
  std::string fraction(text.skip(".") ? text.digits() : "0");
  if (fraction.empty()) return std::nullopt;
  fraction.resize(3, '0');
  return Millis(((*hour * 60 + *minute) * 60 + *second) * 1000 + std::stoi(fraction));
}

std::optional<Millis> scanOffset(TimeScanner& text) {
  text.skip(" ");
  if (text.isAtEnd() || text.skip("Z") || text.skip("z") || text.skip("UTC")) return Millis(0);
  const int sign = text.skip("+") ? 1 : text.skip("-") ? -1 : 0;
  const auto hours = text.number(2, 23);
  const auto minutes = text.skip(":") || !text.isAtEnd() ? text.number(2, 59) : 0;
  if (sign == 0 || !hours || !minutes) return std::nullopt;
  return std::chrono::minutes(sign * (*hours * 60 + *minutes));
}

// A number with one unit.
std::optional<Millis> durationPart(std::string text) {
  const int64_t factor = text.ends_with('w') ? 7 : 1;
  if (factor != 1) text.back() = 'd';
  const Result<Millis> part = parseDuration(text);
  return part && *part <= Millis::max() / factor ? std::optional(*part * factor) : std::nullopt;
}

}  // namespace

Result<Millis> parseTypedDuration(std::string_view text) {
  Millis sum{0};
  std::string_view rest = text;
  do {
    const size_t unit = rest.find_first_not_of(kDecimalDigits);
    const size_t end = std::min(rest.find_first_of(" 0123456789", unit), rest.size());
    const std::optional<Millis> part = durationPart(std::string(rest.substr(0, end)));
    if (!part || *part > Millis::max() - sum)
      return fail(Code::kBadInput, "\"{}\" is not a duration like 500ms, 5s, 10m, 1h30m or 2w",
                  text);
    sum += *part;
    rest.remove_prefix(std::min(rest.find_first_not_of(' ', end), rest.size()));
  } while (!rest.empty());
  return sum;
}

Result<WallTime> parseTypedTime(std::string_view text) {
  if (Result<WallTime> strict = parseTime(text)) return strict;
  TimeScanner scanner(text);
  const std::optional<WallTime> date = scanDate(scanner);
  const bool has_time = scanner.skip("T") || scanner.skip("t") || scanner.skip(" ");
  const std::optional<Millis> time = has_time ? scanTimeOfDay(scanner) : Millis(0);
  const std::optional<Millis> offset = scanOffset(scanner);
  if (!date || !time || !offset || !scanner.isAtEnd())
    return fail(Code::kUsage, "\"{}\" is not a time like 2026-11-23 or 2026-11-23T10:00+01:00",
                text);
  return *date + *time - *offset;
}

}  // namespace cctl
