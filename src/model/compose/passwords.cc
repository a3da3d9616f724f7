#include "model/compose/passwords.h"

#include <algorithm>
#include <array>

#include "base/split.h"
#include "model/compose/words.h"
#include "model/core/secrets.h"
#include "model/parse/schema.h"

namespace cctl::compose {
namespace {

constexpr size_t kNone = std::string::npos;

// A long run of mixed letters and digits.
bool looksRandom(std::string_view value) {
  const auto has = [&](char low, char high) {
    return std::ranges::any_of(value, [&](char c) { return low <= c && c <= high; });
  };
  return value.size() >= 24 && has('0', '9') && (has('a', 'z') || has('A', 'Z')) &&
         std::ranges::all_of(value, isLetterOrDigit);
}

// scheme://user:PASSWORD@host, and user:PASSWORD@tcp(host).
void findInUrls(const std::string& text, Spans& spans) {
  for (const std::string_view word : splitAt(text, " \t\r\n\"")) {
    for (size_t from = containsAny(word, "@tcp(") && !containsAny(word, "://") ? 0
                                                                               : word.find("://");
         from != kNone; from = word.find("://", from + 1)) {
      const std::string_view url = word.substr(0, word.find("://", from + 1));
      const size_t colon = url.find(':', from + 1);
      const size_t at = url.rfind('@');
      if (at != kNone && colon < at && url[colon + 1] != '$')
        spans[static_cast<size_t>(word.data() - text.data()) + colon + 1] = at - colon - 1;
    }
  }
}

// password=VALUE, "token": "VALUE", <password>VALUE<, --requirepass VALUE and PASSWORD 'VALUE'.
void findAfterNames(const std::string& text, Spans& spans) {
  for (size_t from = 0, end = 0; from < text.size(); from = end + 1) {
    for (end = from; end < text.size() && isSettingChar(text[end]);) ++end;
    if (end == from) continue;
    const std::string name = text.substr(from, end - from);
    if (looksRandom(name)) spans.emplace(from, name.size());
    const size_t start = text.find_first_not_of(" \t=:>,\"'", end);
    if (start == kNone || start == end || (from > 0 && text[from - 1] == '$')) continue;
    const std::string gap = text.substr(end, start - end);
    const size_t before = from == 0 ? kNone : text.find_last_not_of(" \t", from - 1);
    if (!containsAny(gap, "= : > \" '") && name[0] != '-' && before != kNone &&
        text[before] != '\n')
      continue;
    const bool is_quoted = gap.back() == '"' || gap.back() == '\'';
    const size_t stop =
        is_quoted ? text.find(gap.back(), start) : text.find_first_of(" \t\r\n\"'<;&", start);
    const std::string value = text.substr(start, stop - start);
    const bool is_reference = !value.empty() && (value.starts_with("--") ||
                                                 (value[0] == '$' && value.find('$', 1) == kNone));
    if (!is_reference &&
        isPassword(toLowerAscii(name) == "by" && is_quoted ? "password" : name, value))
      spans[start] = value.size();
  }
}

// Text that announces a password, but only after certain words of the same command.
struct PasswordMarker {
  std::string_view after;
  std::string_view text;
  bool has_user = false;  // USER:PASSWORD follows
};

constexpr auto kPasswordMarkers = std::to_array<PasswordMarker>({
    {"mysql mariadb", " -p"},
    {"mongo sshpass cypher-shell cqlsh", " -p "},
    {"sqlcmd mosquitto_", " -P "},
    {"redis-cli valkey-cli", " -a "},
    {"curl", " -u ", true},
    {"curl", " --user ", true},
    {"Authorization authorization", "Bearer "},
    {"Authorization authorization", "Basic "},
});

void findAfterMarker(std::string_view text, const PasswordMarker& marker, Spans& spans) {
  for (size_t at = text.find(marker.text); at != kNone; at = text.find(marker.text, at + 1)) {
    const size_t command = text.find_last_of("\n;|&", at) + 1;
    if (!containsAny(text.substr(command, at - command), marker.after)) continue;
    std::string_view value = text.substr(at + marker.text.size());
    value = value.starts_with('"') || value.starts_with('\'')
                ? value.substr(1, value.find(value[0], 1) - 1)
                : value.substr(0, value.find_first_of(" \t\r\n\"';"));
    if (marker.has_user) value.remove_prefix(value.find(':') + 1);
    if (!value.empty() && value[0] != '$')
      spans[static_cast<size_t>(value.data() - text.data())] = value.size();
  }
}

bool isInFilePath(std::string_view text, size_t at) {
  const std::string_view word = text.substr(text.find_last_of(" \t\n\"'=", at) + 1);
  return word.data() < &text[at] && (word.starts_with('/') || word.starts_with("./"));
}

}  // namespace

bool isSettingChar(char c) { return isLetterOrDigit(c) || c == '_' || c == '-' || c == '.'; }

bool isPassword(std::string_view name, std::string_view value) {
  if (containsAny(value, "PRIVATE") && containsAny(value, "-----BEGIN")) return true;
  const std::string lower = toLowerAscii(name);
  const std::vector<std::string_view> words = splitAt(lower, "_-.");
  const bool is_path =
      value.starts_with('/') && value.rfind('/') > 0 && toLowerAscii(value) == value;
  if (value.size() < 2 || parseFlag(value) || is_path || name == "PWD") return false;
  if (containsAny(lower, "webhook sentry_dsn") && containsAny(value, "://")) return true;
  if (isOneOf(words.back(),
              "file path dir url uri host port user username name id length size type method "
              "algorithm plugin enabled ttl timeout expiry lifetime prefix header") ||
      isOneOf(lower, "proxy_pass fastcgi_pass uwsgi_pass grpc_pass"))
    return false;
  return containsAny(
             lower,
             "password passwd passphrase secret credential masterauth basicauth basic_auth") ||
         isOneOf(words.back(), "auth cookie") ||
         std::ranges::any_of(words, [](std::string_view word) {
           return isOneOf(word, "pw psk salt pepper keys") || word.ends_with("pwd") ||
                  word.ends_with("token") || (word.ends_with("pass") && word != "bypass") ||
                  (word.ends_with("key") && word != "valkey");
         });
}

bool isHarmless(std::string_view name, std::string_view value) {
  const std::string lower = toLowerAscii(name);
  const std::string_view last = splitAt(lower, "_-.").back();
  if (isPassword(name, value) || isOneOf(last, "pin code otp seed")) return false;
  if (value.size() < kShortestSecret || parseFlag(value)) return true;
  if (value.size() <= 10 && (value.find_first_not_of("0123456789.-") == kNone ||
                             parseTimeSpan(value) || parseByteCount(value)))
    return true;
  if (isOneOf(lower, "tz timezone time_zone lang language lc_all")) return true;
  if (isOneOf(last, "dir file pgdata") && value.starts_with('/') && !isDistinctive(value))
    return true;
  return isOneOf(toLowerAscii(value),
                 "production prod staging development local test trace debug info notice warn "
                 "warning error none null auto default "
                 "enabled disabled latest json text file stdout stderr http https smtp localhost "
                 "utf8 utf-8 utf8mb4 postgres postgresql pgsql mysql mariadb "
                 "sqlite redis");
}

bool namesSomething(std::string_view variable) {
  return isOneOf(splitAt(toLowerAscii(variable), "_").back(),
                 "user username db database name host hostname domain version tag image dir");
}

bool isDistinctive(std::string_view value) {
  if (value.size() < 8 || value.find_first_not_of("0123456789") == kNone) return false;
  return value.find_first_of("0123456789!#$%&*+=?^") != kNone ||
         (value.size() >= 16 && toLowerAscii(value) != value && value.find(' ') == kNone);
}

Spans findPasswords(const std::string& text) {
  Spans spans;
  findAfterNames(text, spans);
  findInUrls(text, spans);
  for (const PasswordMarker& marker : kPasswordMarkers) findAfterMarker(text, marker, spans);
  std::erase_if(spans, [](const auto& span) { return span.second == 0; });
  return spans;
}

Spans findWord(const std::string& text, const std::string& password) {
  constexpr size_t kTokenLength = 16;  // a path may have a token, as that of a webhook does
  const auto joins = [](char c) { return isSettingChar(c) || c == '/'; };
  Spans spans;
  for (size_t at = text.find(password); at != kNone;
       at = text.find(password, at + password.size())) {
    const std::string_view before = std::string_view(text).substr(0, at);
    const char after = text[at + password.size()];
    // As in "-pWORD", "${NAME:-WORD}" and "user/WORD@server".
    const bool is_alone =
        !joins(after) && (at == 0 || !joins(before.back()) || before.ends_with(" -p") ||
                          before.ends_with(":-") || (before.ends_with('/') && after == '@'));
    if (is_alone ||
        (isDistinctive(password) && (password.size() >= kTokenLength || !isInFilePath(text, at))))
      spans[at] = password.size();
  }
  return spans;
}

}  // namespace cctl::compose
