#include "model/core/schedule.h"

#include <algorithm>
#include <array>
#include <cctype>
#include <charconv>
#include <limits>
#include <string>
#include <utility>
#include <vector>

#include "base/split.h"

namespace cctl {
namespace {

struct CronField {
  std::string_view name;
  unsigned low;
  unsigned high;
  uint64_t CronSchedule::* bits;
  std::string_view value_names = {};  // three letters each, from `low` on
};

constexpr auto kCronFields = std::to_array<CronField>({
    {"second", 0, 59, &CronSchedule::seconds},
    {"minute", 0, 59, &CronSchedule::minutes},
    {"hour", 0, 23, &CronSchedule::hours},
    {"day of the month", 1, 31, &CronSchedule::days},
    {"month", 1, 12, &CronSchedule::months, "janfebmaraprmayjunjulaugsepoctnovdec"},
    {"day of the week", 0, 7, &CronSchedule::weekdays, "sunmontuewedthufrisat"},
});

constexpr auto kCronShorthands = std::to_array<std::pair<std::string_view, std::string_view>>({
    {"@hourly", "0 * * * *"},
    {"@daily", "0 0 * * *"},
    {"@midnight", "0 0 * * *"},
    {"@weekly", "0 0 * * 0"},
    {"@monthly", "0 0 1 * *"},
    {"@yearly", "0 0 1 1 *"},
    {"@annually", "0 0 1 1 *"},
});

constexpr uint64_t kEveryHour = (uint64_t{1} << 24) - 1;
constexpr std::chrono::days kLongestCronGap{41 * 366};  // February 29 on a given weekday
constexpr std::chrono::hours kZoneStep{24};             // no zone changes twice within this time

bool hasBit(uint64_t bits, int64_t bit) { return ((bits >> bit) & 1) != 0; }

std::optional<unsigned> cronNumber(std::string_view text) {
  unsigned number = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), number);
  if (text.empty() || end != text.data() + text.size()) return std::nullopt;
  return error == std::errc() ? number : std::numeric_limits<unsigned>::max();
}

Result<unsigned> parseCronValue(const CronField& field, std::string_view text) {
  std::string name(text);
  for (char& c : name) c = static_cast<char>(std::tolower(static_cast<unsigned char>(c)));
  for (unsigned i = 0; i < field.value_names.size() / 3; ++i)
    if (field.value_names.substr(size_t{i} * 3, 3) == name) return field.low + i;
  const auto number = cronNumber(text);
  if (number && *number >= field.low && *number <= field.high) return *number;
  return fail(Code::kBadInput, "the {} must be between {} and {}, not \"{}\"", field.name,
              field.low, field.high, text);
}

// "*", "5", "1-5", "*/10", "0-30/10" or "5/10", which runs to the end of the field's range.
Result<uint64_t> parseCronRange(const CronField& field, std::string_view text,
                                std::vector<std::string>& doubts) {
  const size_t slash = text.find('/');
  const bool has_step = slash != std::string_view::npos;
  const auto step = has_step ? cronNumber(text.substr(slash + 1)) : 1;
  if (!step || *step == 0)
    return fail(Code::kBadInput, "the step of the {} must be a number from 1, not \"{}\"",
                field.name, text.substr(slash + 1));
  const std::string_view range = text.substr(0, slash);
  unsigned first = field.low;
  unsigned last = field.high;
  if (range != "*") {
    const size_t dash = range.find('-');
    CCTL_TRY(first, parseCronValue(field, range.substr(0, dash)));
    if (dash != std::string_view::npos) {
      CCTL_TRY(last, parseCronValue(field, range.substr(dash + 1)));
    } else if (!has_step) {
      last = first;
    }
  }
  if (field.bits == &CronSchedule::weekdays && first > 0 && last == 0) last = 7;  // "sat-sun"
  if (first > last)
    doubts.push_back(fmt::format("the range \"{}\" of the {} runs backward, so it matches nothing",
                                 range, field.name));
  else if (*step > field.high + 1)
    doubts.push_back(fmt::format("the step of the {} exceeds the field, so \"{}\" matches only {}",
                                 field.name, text, first));
  uint64_t bits = 0;
  for (uint64_t value = first; value <= last; value += *step) bits |= uint64_t{1} << value;
  return bits;
}

// Debian's cron reads a field up to the first character that cannot continue it, such as the # of
// "5#2", and ignores the rest.
size_t readableCronLength(std::string_view word) {
  size_t at = 0;
  const auto skip = [&](char c) {
    const bool found = at < word.size() && word[at] == c;
    at += found ? 1 : 0;
    return found;
  };
  const auto skip_value = [&] {
    const size_t from = at;
    while (at < word.size() && std::isalnum(static_cast<unsigned char>(word[at])) != 0) ++at;
    return at > from;
  };
  do {
    const bool has_range = skip('*') || (skip_value() && (!skip('-') || skip_value()));
    if (!has_range || (skip('/') && !skip_value())) return word.size();  // for the error's text
  } while (skip(','));
  return at;
}

Result<uint64_t> parseCronField(const CronField& field, std::string_view word,
                                std::vector<std::string>& doubts) {
  const size_t length = readableCronLength(word);
  uint64_t bits = 0;
  for (const std::string_view range : splitAt(word.substr(0, length), ",")) {
    CCTL_TRY(const uint64_t more, parseCronRange(field, range, doubts));
    bits |= more;
  }
  if (length < word.size())
    doubts.push_back(
        fmt::format("the {} \"{}\" is read as \"{}\"", field.name, word, word.substr(0, length)));
  return bits;
}

bool cronMatchesDay(const CronSchedule& schedule, std::chrono::sys_days day) {
  const std::chrono::year_month_day date(day);
  const bool by_date = hasBit(schedule.days, static_cast<unsigned>(date.day()));
  const bool by_weekday = hasBit(schedule.weekdays, std::chrono::weekday(day).c_encoding());
  return hasBit(schedule.months, static_cast<unsigned>(date.month())) &&
         (schedule.either_day ? by_date || by_weekday : by_date && by_weekday);
}

// The first match at or after `time`. Both are readings of a clock without daylight saving.
std::optional<std::chrono::sys_seconds> firstCronMatch(const CronSchedule& schedule,
                                                       std::chrono::sys_seconds time) {
  namespace chrono = std::chrono;
  if (schedule.seconds == 0 || schedule.minutes == 0 || schedule.hours == 0) return std::nullopt;
  for (const auto limit = time + kLongestCronGap; time < limit;) {
    const auto day = chrono::floor<chrono::days>(time);
    const chrono::hh_mm_ss clock(time - day);
    if (!cronMatchesDay(schedule, day))
      time = day + chrono::days(1);
    else if (!hasBit(schedule.hours, clock.hours().count()))
      time = chrono::floor<chrono::hours>(time) + chrono::hours(1);
    else if (!hasBit(schedule.minutes, clock.minutes().count()))
      time = chrono::floor<chrono::minutes>(time) + chrono::minutes(1);
    else if (!hasBit(schedule.seconds, clock.seconds().count()))
      time += chrono::seconds(1);
    else
      return time;
  }
  return std::nullopt;
}

// The first moment in (from, to] with another offset than `from`.
std::optional<std::chrono::sys_seconds> firstOffsetChange(const UtcOffsetAt& offset_at,
                                                          std::chrono::sys_seconds from,
                                                          std::chrono::sys_seconds to) {
  const auto offset = offset_at(from);
  while (from < to) {
    auto next = std::min(from + kZoneStep, to);
    if (offset_at(next) == offset) {
      from = next;
      continue;
    }
    while (next - from > std::chrono::seconds(1)) {
      const auto middle = from + (next - from) / 2;
      (offset_at(middle) == offset ? from : next) = middle;
    }
    return next;
  }
  return std::nullopt;
}

Result<CronSchedule> readCron(std::string_view text, std::vector<std::string>& doubts) {
  std::vector<std::string_view> words = splitAt(text, " \t");
  std::erase(words, "");
  for (const auto& [shorthand, meaning] : kCronShorthands)
    if (words.size() == 1 && words.front() == shorthand) words = splitAt(meaning, " ");
  if (words.size() + 1 == kCronFields.size()) words.insert(words.begin(), "0");
  if (words.size() != kCronFields.size())
    return fail(Code::kBadInput,
                "\"{}\" is not a cron expression: write \"MINUTE HOUR DAY MONTH WEEKDAY\", as in "
                "\"30 2 * * *\", or one of @hourly, @daily, @weekly, @monthly and @yearly",
                text);
  CronSchedule schedule;
  for (size_t i = 0; i < words.size(); ++i) {
    const CronField& field = kCronFields.at(i);
    CCTL_TRY(schedule.*field.bits, parseCronField(field, words[i], doubts));
  }
  schedule.weekdays = (schedule.weekdays | schedule.weekdays >> 7) & 0x7f;  // 7 is Sunday too
  schedule.either_day = !words[3].starts_with('*') && !words[5].starts_with('*');
  return schedule;
}

}  // namespace

Result<CronSchedule> parseCron(std::string_view text) {
  if (text == kAtDeploy) return CronSchedule();
  std::vector<std::string> doubts;
  return readCron(text, doubts);
}

std::vector<std::string> cronDoubts(std::string_view text) {
  std::vector<std::string> doubts;
  if (const auto schedule = readCron(text, doubts); schedule && !firstCronMatch(*schedule, {}))
    doubts.push_back(fmt::format("\"{}\" never runs", text));
  return doubts;
}

Result<void> checkTimeZoneName(std::string_view name) {
  const auto is_allowed = [](char c) {
    return std::isalnum(static_cast<unsigned char>(c)) != 0 || c == '/' || c == '_' || c == '-' ||
           c == '+';
  };
  if (name.empty() || name.front() == '/' || !std::all_of(name.begin(), name.end(), is_allowed))
    return fail(Code::kBadInput,
                "\"{}\" is not a time zone: use an IANA name such as Europe/Berlin, or UTC", name);
  return {};
}

// Walks through the periods in which the offset is constant.
std::optional<WallTime> nextCronRun(const CronSchedule& schedule, WallTime after,
                                    const UtcOffsetAt& offset_at) {
  namespace chrono = std::chrono;
  const bool follows_clock = schedule.hours == kEveryHour;
  const chrono::sys_seconds earliest = chrono::floor<chrono::seconds>(after) + chrono::seconds(1);
  // The walk starts early, because `after` may lie within a repeated hour.
  chrono::sys_seconds period = earliest - kZoneStep;
  chrono::sys_seconds unseen{};  // the local clock has already shown the times before this
  while (true) {
    const auto offset = offset_at(period);
    const auto local =
        firstCronMatch(schedule, period < earliest ? std::max(earliest + offset, unseen)
                                                   : (follows_clock ? period + offset : unseen));
    if (!local) return std::nullopt;
    const auto run = std::max(*local - offset, period);
    const auto change = firstOffsetChange(offset_at, period, run);
    if (!change) return run;
    period = *change;
    if (!follows_clock) unseen = std::max(unseen, period + offset);
  }
}

}  // namespace cctl
