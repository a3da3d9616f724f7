#include "model/compose/secrets.h"

#include <algorithm>
#include <array>

#include "base/split.h"
#include "model/core/secrets.h"
#include "model/parse/schema.h"

namespace cctl::compose {
namespace {

constexpr size_t kNone = std::string::npos;
constexpr size_t kUnmistakableLength = 8;

bool isSettingChar(char c) { return isLetterOrDigit(c) || c == '_' || c == '-' || c == '.'; }

// A long run of mixed letters and digits.
bool looksRandom(std::string_view value) {
  const auto has = [&](char low, char high) {
    return std::ranges::any_of(value, [&](char c) { return low <= c && c <= high; });
  };
  return value.size() >= 24 && has('0', '9') && (has('a', 'z') || has('A', 'Z')) &&
         std::ranges::all_of(value, isLetterOrDigit);
}

// scheme://user:PASSWORD@host, and user:PASSWORD@tcp(host).
void findInUrls(const std::string& text, std::map<size_t, size_t>& spans) {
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
void findAfterNames(const std::string& text, std::map<size_t, size_t>& spans) {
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

void findAfterMarker(std::string_view text, const PasswordMarker& marker,
                     std::map<size_t, size_t>& spans) {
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

// A tag may follow, so a last single brace counts too.
std::string literalTemplate(const std::string& text) {
  std::string escaped;
  for (size_t at = 0; at < text.size();) {
    const size_t braces = std::min(text.find_first_not_of('{', at), text.size()) - at;
    if (braces > 1 || at + braces == text.size())
      escaped.append("{{=| |=}}").append(braces, '{').append("|={{ }}=|");
    else
      escaped += text[at];
    at += std::max<size_t>(braces, 1);
  }
  return escaped;
}

}  // namespace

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

Secrets::Secrets(const Project& project, std::set<std::string> reserved)
    : common_{"password", "secret",  "admin", "root",     "user",  "pass",
              "test",     "example", "none",  "postgres", "mysql", project.name},
      taken_(std::move(reserved)) {
  const auto learn = [&](const std::map<std::string, std::string>& variables) {
    for (const auto& [name, value] : variables) {
      if (isPassword(name, value))
        known_.emplace(value, name);
      else if (isOneOf(splitAt(toLowerAscii(name), "_").back(),
                       "user username db database name host"))
        common_.insert(value);
    }
  };
  learn(project.variables);
  for (const auto& [name, service] : project.services) learn(service.env);
  for (const auto& [name, service] : project.services) {
    common_.insert(name);
    std::string text = fmt::format("{}", fmt::join(service.command, " "));
    for (const auto& [key, value] : service.env) text.append("\n").append(value);
    for (const auto& [at, size] : find(text, 0))
      known_.emplace(text.substr(at, size), name + "_password");
    for (const auto& [inside, mount] : service.mounts)
      if (mount.kind == Mount::Kind::kSecret)
        known_.emplace(mount.source.substr(0, mount.source.find_last_not_of("\r\n") + 1),
                       baseName(inside));
  }
}

// The spans may overlap. The text before `from` is only context.
Secrets::Spans Secrets::find(const std::string& text, size_t from) const {
  Spans spans;
  findAfterNames(text, spans);
  findInUrls(text, spans);
  for (const PasswordMarker& marker : kPasswordMarkers) findAfterMarker(text, marker, spans);
  for (const auto& [value, name] : known_) {
    if (value.size() < kShortestSecret) continue;
    for (size_t at = text.find(value); at != kNone; at = text.find(value, at + value.size())) {
      const std::string_view before = std::string_view(text).substr(0, at);
      const bool is_word =
          (at == 0 || !isLetterOrDigit(before.back())) && !isLetterOrDigit(text[at + value.size()]);
      if (before.ends_with(" -p") || before.ends_with("-a ") ||
          (!common_.contains(value) && (is_word || value.size() >= kUnmistakableLength)))
        spans[at] = std::max(spans[at], value.size());
    }
  }
  spans.erase(spans.begin(), spans.lower_bound(from));
  return spans;
}

std::string Secrets::tagFor(const std::string& name, const std::string& value) {
  if (value.size() < kShortestSecret) {
    if (!value.empty()) too_short_.insert(name);
    return literalTemplate(value);
  }
  auto secret = std::ranges::find(used_, value, &SecretValues::value_type::second);
  if (secret == used_.end()) {
    const std::string fresh =
        unusedName(plainName(known_.contains(value) ? known_.at(value) : name, 56), taken_);
    taken_.insert(fresh);
    secret = used_.emplace(fresh, value).first;
  }
  return fmt::format("{{{{secret.{}}}}}", secret->first);
}

std::string Secrets::replace(const std::string& name, const std::string& text, size_t from) {
  const Spans spans = find(text, from);
  std::string replaced;
  for (auto span = spans.begin(); span != spans.end();) {
    const size_t start = span->first;
    replaced += literalTemplate(text.substr(from, start - from));
    for (from = start; span != spans.end() && span->first <= from; ++span)
      from = std::max(from, span->first + span->second);
    replaced += tagFor(name, text.substr(start, from - start));
  }
  return replaced + literalTemplate(text.substr(from));
}

std::string Secrets::variable(const std::string& name, const std::string& value) {
  return isPassword(name, value) ? tagFor(name, value) : replace(name, value, 0);
}

Words Secrets::command(const Words& words) {
  Words templates;
  std::string option;
  for (const std::string& word : words) {
    const size_t equals = word.find('=');
    const std::string name = word.substr(0, equals);
    const std::string context = fmt::format("{} -- {} ", baseName(words[0]), option);
    if (!word.starts_with('-') && isPassword(option, word))
      templates.push_back(tagFor(option, word));
    else if (equals != kNone && std::ranges::all_of(name, isSettingChar) &&
             isPassword(name, word.substr(equals + 1)))
      templates.push_back(fmt::format("{}={}", name, tagFor(name, word.substr(equals + 1))));
    else
      templates.push_back(replace("argument", context + word, context.size()));
    option = word.starts_with('-') && equals == kNone ? word : "";
  }
  return templates;
}

// White space around a secret would get a warning at every deploy.
std::string Secrets::wholeFile(const std::string& name, const std::string& content) {
  const size_t end = content.find_last_not_of("\r\n") + 1;
  return tagFor(name, content.substr(0, end)) + content.substr(end);
}

bool Secrets::appearIn(const std::string& text) const {
  return isPassword("", text) || !find(text, 0).empty();
}

}  // namespace cctl::compose
