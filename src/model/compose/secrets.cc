#include "model/compose/secrets.h"

#include <algorithm>

#include "base/split.h"
#include "model/core/secrets.h"
#include "model/parse/schema.h"

namespace cctl::compose {
namespace {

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

// The parts of a range that no origin covers.
Spans gapsIn(const Origins& origins, size_t from, size_t end) {
  Spans gaps;
  auto next = origins.upper_bound(from);
  if (next != origins.begin()) --next;
  for (; next != origins.end() && next->first < end; ++next) {
    if (next->first > from) gaps[from] = next->first - from;
    from = std::max(from, next->first + next->second.size);
  }
  if (from < end) gaps[from] = end - from;
  return gaps;
}

void nameGaps(Origins& origins, size_t from, size_t end, const std::string& name) {
  for (const auto& [at, size] : gapsIn(origins, from, end)) origins[at] = {size, name};
}

std::string withoutLineEnds(const std::string& text) {
  return text.substr(0, text.find_last_not_of("\r\n") + 1);
}

// Such a password may also be the name of a user, a program or a server.
bool isShortWord(std::string_view value) {
  return value.size() < 8 &&
         (value.find_first_of("0123456789") == std::string_view::npos || parseInteger(value));
}

}  // namespace

Secrets::Secrets(const Project& project, std::set<std::string> reserved)
    : public_{project.name},
      common_{"password", "secret",  "admin", "root",     "user", "pass",
              "test",     "example", "none",  "postgres", "mysql"},
      taken_(std::move(reserved)) {
  for (const auto& [name, service] : project.services) public_.insert(name);
  common_.insert(public_.begin(), public_.end());
  for (const auto& [name, value] : project.variables) learn(name, value);
  for (const auto& [name, service] : project.services)
    for (const auto& [key, value] : service.env) learn(key, value);
  for (const auto& [name, service] : project.services)
    for (const auto& [inside, mount] : service.mounts)
      if (mount.kind == Mount::Kind::kSecret)
        known_.emplace(withoutLineEnds(plainText(mount.source)), std::set{baseName(inside)});
  for (const auto& [name, service] : project.services) {
    std::string text = plainText(fmt::format("{}", fmt::join(service.command, " ")));
    for (const auto& [key, value] : service.env) text.append("\n").append(plainText(value));
    for (const auto& [at, size] : findPasswords(text))
      known_.emplace(text.substr(at, size), std::set{name + "_password"});
  }
  std::erase_if(known_, [](const auto& one) { return one.first.size() < kShortestSecret; });
  std::erase_if(hidden_, [&](const std::string& one) { return common_.contains(one); });
}

void Secrets::learn(const std::string& name, const std::string& value) {
  const std::string text = plainText(value);
  const Origins origins = originsIn(value);
  const bool is_variable = origins.contains(0) && origins.at(0).size == text.size();
  const std::string& own = is_variable ? origins.at(0).name : name;
  const bool is_name = namesSomething(name);
  const bool is_private = is_variable && !is_name && isPrivate(own, text);
  if (is_private && !isShortWord(text)) hidden_.insert(text);
  if (isPassword(name, text) || (is_private && isDistinctive(text)))
    known_[text].insert(own);
  else if (is_name)
    common_.insert(text);
}

bool Secrets::isPrivate(const std::string& name, const std::string& value) const {
  return isPassword(name, value) || (known_.contains(value) && known_.at(value).contains(name)) ||
         (!isHarmless(name, value) && !public_.contains(value));
}

// Of several variables with this value, the one with the most words earlier on its line.
std::string Secrets::chooseName(const std::string& value, std::string_view before) {
  const std::set<std::string>& names = known_.at(value);
  const std::string line = toLowerAscii(before.substr(before.rfind('\n') + 1));
  const std::string& best = *std::ranges::max_element(names, {}, [&](const std::string& name) {
    return std::ranges::count_if(splitAt(toLowerAscii(name), "_"),
                                 [&](std::string_view word) { return containsAny(line, word); });
  });
  if (names.size() > 1)
    notes_.insert(fmt::format("{} have the same value; where it is written out, it follows {}",
                              fmt::join(names, " and "), best));
  return best;
}

// The private variables that were substituted, and the known passwords that are written out. The
// text before `from` is only context.
Origins Secrets::variablesIn(const std::string& marked, const Spans& announced, size_t from) {
  const std::string text = plainText(marked);
  const Origins substituted = originsIn(marked);
  Origins origins = substituted;
  const auto add = [&](size_t at, const std::string& value) {
    if (at >= from && gapsIn(origins, at, at + value.size()) == Spans{{at, value.size()}})
      origins[at] = {value.size(), chooseName(value, std::string_view(text).substr(0, at))};
  };
  std::set<std::string> placed;
  for (const auto& [at, size] : announced)
    if (known_.contains(text.substr(at, size)))
      add(at, *placed.insert(text.substr(at, size)).first);
  Words others;
  for (const auto& [value, names] : known_)
    if (!common_.contains(value) && !isShortWord(value) &&
        (isDistinctive(value) || !placed.contains(value)))
      others.push_back(value);
  std::ranges::stable_sort(others, std::greater(),
                           [](const std::string& one) { return one.size(); });
  for (const std::string& value : others)
    for (const auto& [at, size] : findWord(text, value)) add(at, value);
  for (const auto& [at, origin] : substituted)
    if (!announced.contains(at) && !isPrivate(origin.name, text.substr(at, origin.size)))
      origins.erase(at);
  return origins;
}

std::string Secrets::tagFor(const std::string& name, const std::string& value) {
  if (value.size() < kShortestSecret) {
    notes_.insert(fmt::format(
        "the value of {} is too short to be a secret, and stays in the inventory", name));
    return literalTemplate(value);
  }
  std::string& secret = tags_[{name, value}];
  if (secret.empty()) {
    secret = unusedName(plainName(name, 56), taken_);
    taken_.insert(secret);
    used_[secret] = value;
  }
  return fmt::format("{{{{secret.{}}}}}", secret);
}

std::string Secrets::withTags(const std::string& text, const Origins& origins, size_t from) {
  std::string replaced;
  for (const auto& [at, origin] : origins) {
    replaced += literalTemplate(text.substr(from, at - from));
    replaced += tagFor(origin.name, text.substr(at, origin.size));
    from = at + origin.size;
  }
  return replaced + literalTemplate(text.substr(from));
}

// A password that is no variable's gets `name`.
std::string Secrets::replace(const std::string& name, const std::string& marked, size_t from) {
  const std::string text = plainText(marked);
  const Spans announced = findPasswords(text);
  Origins origins = variablesIn(marked, announced, from);
  for (const auto& [at, size] : announced)
    if (at >= from) nameGaps(origins, at, at + size, name);
  return withTags(text, origins, from);
}

std::string Secrets::replaceAll(const std::string& name, const std::string& marked) {
  return withTags(plainText(marked), originsIn(withOrigin(name, marked)), 0);
}

std::string Secrets::variable(const std::string& name, const std::string& value) {
  const bool repeats_password =
      known_.contains(value) && !common_.contains(value) && !isShortWord(value);
  return isPassword(name, plainText(value)) || repeats_password ? replaceAll(name, value)
                                                                : replace(name, value, 0);
}

Words Secrets::command(const Words& words) {
  const auto password = [&](const std::string& name, const std::string& value) {
    return replaceAll(known_.contains(value) ? chooseName(value, name) : name, value);
  };
  Words templates;
  std::string option;
  for (const std::string& marked : words) {
    const std::string word = plainText(marked);
    const std::string name = word.substr(0, word.find('='));
    const std::string context = fmt::format("{} -- {} ", baseName(plainText(words[0])), option);
    if (!word.starts_with('-') && isPassword(option, word))
      templates.push_back(password(option.empty() ? "argument" : option, marked));
    else if (!name.empty() && marked.starts_with(name + "=") &&
             std::ranges::all_of(name, isSettingChar) &&
             isPassword(name, word.substr(name.size() + 1)))
      templates.push_back(
          fmt::format("{}={}", name, password(name, marked.substr(name.size() + 1))));
    else
      templates.push_back(replace("argument", context + marked, context.size()));
    option = word.starts_with('-') && name == word ? word : "";
  }
  // Compose shows these secrets as arguments too, and the program takes them nowhere else.
  for (std::string& word : templates)
    for (size_t at = 0; (at = word.find("{{secret.", at)) != std::string::npos;)
      word.insert(at = word.find("}}", at), " | raw");
  return templates;
}

FileTemplate Secrets::file(const std::string& name, const std::string& content, bool is_secret) {
  const std::string text = plainText(content);
  const Spans announced = findPasswords(text);
  Origins origins = variablesIn(content, announced, 0);
  const auto has_unnamed = [&](const Spans& spans) {
    return std::ranges::any_of(spans, [&](const auto& span) {
      return !gapsIn(origins, span.first, span.first + span.second).empty();
    });
  };
  is_secret |= isPassword("", text) || has_unnamed(announced);
  for (const auto& [value, names] : known_)
    is_secret |= !common_.contains(value) && has_unnamed(findWord(text, value));
  for (const std::string& value : hidden_)
    for (size_t at = text.find(value); at != std::string::npos && !is_secret;
         at = text.find(value, at + value.size()))
      is_secret = has_unnamed({{at, value.size()}});
  if (!is_secret && origins.empty()) return {text};
  // White space around a secret would get a warning at every deploy.
  const bool is_whole = origins.empty();
  for (const auto& [from, size] : is_secret ? gapsIn(origins, 0, text.size()) : Spans()) {
    const size_t at = text.find_first_not_of(" \t\r\n", from);
    const size_t end = text.find_last_not_of(" \t\r\n", from + size - 1) + 1;
    if (at < end && (is_whole || end - at >= kShortestSecret)) origins[at] = {end - at, name};
  }
  return {.text = withTags(text, origins, 0), .has_tags = true, .is_hidden = is_secret};
}

std::set<std::string> Secrets::passwordsIn(const std::string& text) const {
  std::set<std::string> found;
  for (const auto& [value, names] : known_)
    if (!common_.contains(value) && !findWord(text, value).empty())
      found.insert(names.begin(), names.end());
  return found;
}

}  // namespace cctl::compose
