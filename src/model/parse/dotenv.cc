#include "model/parse/dotenv.h"
#include "base/byte_order_mark.h"

#include <algorithm>
#include <cctype>

namespace cctl {
namespace {

constexpr char kKeepLiteral[] = "put the value in single quotes to keep it as it is";
constexpr int kDeepestSubstitution = 16;
constexpr size_t kMostExpandedBytes = 4U << 20U;  // by all variables of one file

bool isVariableChar(char c) { return std::isalnum(static_cast<unsigned char>(c)) != 0 || c == '_'; }

std::string takeVariableName(std::string_view& text) {
  if (text.empty() || std::isdigit(static_cast<unsigned char>(text[0])) != 0) return "";
  std::string name(text.begin(), std::find_if_not(text.begin(), text.end(), isVariableChar));
  text.remove_prefix(name.size());
  return name;
}

std::string takeEntryName(std::string_view& text) {
  const auto is_name_char = [](char c) { return isVariableChar(c) || c == '.' || c == '-'; };
  std::string name(text.begin(), std::find_if_not(text.begin(), text.end(), is_name_char));
  text.remove_prefix(name.size());
  return name;
}

bool takePrefix(std::string_view& text, std::string_view prefix) {
  if (!text.starts_with(prefix)) return false;
  text.remove_prefix(prefix.size());
  return true;
}

void skipBlanks(std::string_view& text) {
  text.remove_prefix(std::min(text.find_first_not_of(" \t"), text.size()));
}

std::string_view takeRestOfLine(std::string_view& text) {
  const std::string_view line = text.substr(0, text.find('\n'));
  text.remove_prefix(std::min(line.size() + 1, text.size()));
  return line;
}

// After the opening brace; `text` is left after the closing one.
std::optional<std::string_view> takeBraced(std::string_view& text) {
  int depth = 1;
  for (size_t i = 0; i < text.size(); ++i) {
    depth += text[i] == '{' ? 1 : 0;
    if (text[i] != '}' || --depth > 0) continue;
    const std::string_view inside = text.substr(0, i);
    text.remove_prefix(i + 1);
    return inside;
  }
  return std::nullopt;
}

// What a backslash and `c` stand for between double quotes, before variables are substituted.
std::string doubleQuotedEscape(char c) {
  constexpr std::string_view kLetters = "abfnrtv\\\"";
  constexpr std::string_view kBytes = "\a\b\f\n\r\t\v\\\"";
  if (const size_t at = kLetters.find(c); at != std::string_view::npos) return {kBytes[at]};
  return c == '$' ? "$$" : std::string{'\\', c};
}

// After the opening quote.
Result<std::string> takeQuoted(std::string_view& text, char quote) {
  std::string value;
  for (size_t i = 0; i < text.size(); ++i) {
    if (text[i] == quote) {
      text.remove_prefix(i + 1);
      skipBlanks(text);
      const std::string_view rest = takeRestOfLine(text);
      if (rest.empty() || rest.starts_with('#')) return value;
      return fail(Code::kBadInput, "there is text after the closing quote");
    }
    if (text[i] != '\\' || i + 1 == text.size())
      value += text[i];
    else if (const char next = text[++i]; quote == '"')
      value += doubleQuotedEscape(next);
    else
      value += next == quote ? std::string{next} : std::string{'\\', next};
  }
  return fail(Code::kBadInput, "the quote is not closed");
}

class DotenvParser {
 public:
  // With `unset`, it refuses nothing that Compose accepts.
  explicit DotenvParser(const EnvironmentLookup& environment,
                        std::set<std::string>* unset = nullptr)
      : environment_(environment), unset_(unset) {}

  Result<std::string> expand(std::string_view text) { return substitute(text, 0); }

  Result<SecretValues> parse(std::string_view whole) {
    for (std::string_view text = whole; !text.empty();) {
      const std::string_view before = whole.substr(0, whole.size() - text.size());
      if (const Result<void> read = readStatement(text); !read)
        return fail(
            read.error().context(fmt::format("line {}", 1 + std::ranges::count(before, '\n'))));
    }
    return std::move(values_);
  }

 private:
  bool isStrict() const { return unset_ == nullptr; }
  const char* literalHint() const {
    return isStrict() ? kKeepLiteral : "write $$ for a dollar sign";
  }

  Result<void> readStatement(std::string_view& text) {
    skipBlanks(text);
    if (text.empty() || text[0] == '\n' || text[0] == '#') {
      takeRestOfLine(text);
      return {};
    }
    if (takePrefix(text, "export ") || takePrefix(text, "export\t")) skipBlanks(text);
    const std::string name = takeEntryName(text);
    skipBlanks(text);
    const bool has_value = takePrefix(text, "=") || takePrefix(text, ":");
    if (name.empty() || (!has_value && !takeRestOfLine(text).empty()))
      return fail(Code::kBadInput, "expected NAME=VALUE; quote a value that has several lines");
    std::optional<std::string> value = environment_(name);
    if (has_value) {
      CCTL_TRY(value, readValue(text));
    } else if (!value) {
      if (!isStrict()) return {};
      return fail(Code::kBadInput,
                  "it has no '=', and the environment has no such variable; quote a value that "
                  "has several lines");
    }
    if (!isStrict()) values_.erase(name);
    if (values_.emplace(name, *value).first->second != *value)
      return fail(Code::kBadInput, "an earlier line gives this name another value");
    return {};
  }

  Result<std::string> readValue(std::string_view& text) {
    const bool follows_blank = text.starts_with(' ') || text.starts_with('\t');
    skipBlanks(text);
    if (takePrefix(text, "'")) return takeQuoted(text, '\'');
    if (takePrefix(text, "\"")) {
      CCTL_TRY(const std::string quoted, takeQuoted(text, '"'));
      return substitute(quoted, 0);
    }
    std::string_view line = takeRestOfLine(text);
    if (isStrict() && follows_blank && line.starts_with('#'))
      return fail(Code::kBadInput, "the '#' may start a comment or the value; quote the value");
    line = line.substr(0, std::min(line.find(" #"), isStrict() ? line.find("\t#") : line.size()));
    return substitute(line.substr(0, line.find_last_not_of(" \t") + 1), 0);
  }

  Result<std::string> substitute(std::string_view text, int depth) {
    std::string value;
    while (!text.empty()) {
      if (!takePrefix(text, "$")) {
        value += text[0];
        text.remove_prefix(1);
      } else if (takePrefix(text, "{")) {
        const std::optional<std::string_view> inside = takeBraced(text);
        if (!inside || depth == kDeepestSubstitution)
          return fail(Code::kBadInput, "a \"${{\" is not closed; {}", literalHint());
        CCTL_TRY(const std::string part, evaluate(*inside, depth + 1));
        value += part;
      } else if (const std::string name = takeVariableName(text); !name.empty()) {
        CCTL_TRY(const std::string part, evaluate(name, depth + 1));
        value += part;
      } else {
        takePrefix(text, "$");
        value += '$';
      }
    }
    return value;
  }

  // NAME, or NAME followed by one of :- - :+ + :? ? and a word.
  Result<std::string> evaluate(std::string_view expression, int depth) {
    const std::string name = takeVariableName(expression);
    std::optional<std::string> value = environment_(name);
    if (const auto own = values_.find(name); own != values_.end() && (isStrict() || !value)) {
      if (value.value_or(own->second) != own->second)
        return fail(Code::kBadInput,
                    "it uses a variable to which the environment and this file give different "
                    "values");
      value = own->second;
    }
    expanded_ += value ? value->size() : 0;
    if (expanded_ > kMostExpandedBytes)
      return fail(Code::kBadInput, "its variables expand to more than {} bytes; {}",
                  kMostExpandedBytes, kKeepLiteral);
    const bool is_plain = expression.empty();
    if (takePrefix(expression, ":") && value == "") value.reset();
    if (name.empty() || (!is_plain && expression.find_first_of("-+?") != 0))
      return fail(Code::kBadInput, "a \"${{...}}\" is not valid; {}", literalHint());
    if (takePrefix(expression, "+")) return value ? substitute(expression, depth) : std::string();
    if (value) return *value;
    if (takePrefix(expression, "-")) return substitute(expression, depth);
    if (isStrict())
      return fail(Code::kBadInput, "a '$' names a variable that is not set; {}", kKeepLiteral);
    if (takePrefix(expression, "?"))
      return fail(Code::kBadInput, "the required variable {} has no value{}{}", name,
                  expression.empty() ? "" : ": ", expression);
    unset_->insert(name);
    return std::string();
  }

  const EnvironmentLookup& environment_;
  std::set<std::string>* unset_;
  SecretValues values_;
  size_t expanded_ = 0;
};

}  // namespace

Result<SecretValues> parseDotenv(std::string_view text, const EnvironmentLookup& environment) {
  return DotenvParser(environment).parse(text);
}

Result<SecretValues> parseComposeEnv(std::string_view text, const EnvironmentLookup& environment,
                                     std::set<std::string>& unset) {
  return DotenvParser(environment, &unset).parse(text);
}

Result<std::string> substituteVariables(std::string_view text, const EnvironmentLookup& environment,
                                        std::set<std::string>& unset) {
  return DotenvParser(environment, &unset).expand(text);
}

std::string plainLines(std::string_view text) {
  text = withoutByteOrderMark(text);
  std::string lines;
  for (size_t i = 0; i < text.size(); ++i)
    if (text.substr(i, 2) != "\r\n") lines += text[i];
  return lines;
}

Result<SecretValues> parseSopsDotenv(std::string_view text) {
  SecretValues values;
  for (size_t number = 1; !text.empty(); ++number) {
    std::string_view line = takeRestOfLine(text);
    skipBlanks(line);
    if (line.empty() || line.starts_with('#')) continue;
    const std::string name = takeEntryName(line);
    if (name.empty() || !takePrefix(line, "="))
      return fail(Code::kBadInput, "line {}: expected NAME=VALUE", number);
    std::string value;
    for (size_t at = 0; (at = line.find("\\n")) != std::string_view::npos;
         line.remove_prefix(at + 2))
      value.append(line.substr(0, at)).append("\n");
    value += line;
    if (values.emplace(name, value).first->second != value)
      return fail(Code::kBadInput, "line {}: an earlier line gives this name another value",
                  number);
  }
  return values;
}

}  // namespace cctl
