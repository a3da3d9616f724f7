#include "cli/repository/final_stage.h"

#include <algorithm>
#include <nlohmann/json.hpp>

#include "base/byte_order_mark.h"
#include "base/json.h"
#include "base/split.h"
#include "cli/repository/procfile.h"
#include "model/compose/words.h"
#include "model/core/route.h"
#include "model/parse/schema.h"

namespace cctl::cli {
namespace {

using StageVariables = std::map<std::string, std::string>;

// A variable that repeats itself would double with each line.
constexpr size_t kLongestExpansion = 4096;
constexpr char kArgumentsOfBuilders[] =
    "TARGETPLATFORM TARGETOS TARGETARCH TARGETVARIANT BUILDPLATFORM BUILDOS BUILDARCH BUILDVARIANT";

struct Instruction {
  std::string name;  // in lower case
  std::string text;
};

compose::Words quotedWordsOf(const std::string& text) {
  return compose::splitCommand(text).value_or(looseWordsOf(text));
}

// The line that ends the instruction's last here-document; empty if it has none.
std::string hereDocumentEnd(const Instruction& one) {
  std::string end;
  if (!compose::isOneOf(one.name, "run copy add")) return end;
  for (const std::string& word : quotedWordsOf(one.text))
    if (word.starts_with("<<")) end = word.substr(word.starts_with("<<-") ? 3 : 2);
  return isAlphanumericOr("_-.", end) ? end : "";
}

std::vector<Instruction> instructionsOf(std::string_view dockerfile) {
  std::vector<Instruction> all;
  bool continues = false;
  std::string skip_until;
  for (const std::string_view raw : splitAt(dockerfile, "\n")) {
    std::string_view line = withoutBlanks(raw);
    if (!skip_until.empty()) {
      if (line == skip_until) skip_until.clear();
      continue;
    }
    if (line.empty() || line.starts_with('#')) continue;
    if (!continues) {
      all.push_back({toLowerAscii(line.substr(0, line.find_first_of(" \t\\"))), ""});
      line.remove_prefix(all.back().name.size());
    } else if (line.data() != raw.data()) {
      all.back().text += ' ';
    }
    continues = line.ends_with('\\');
    all.back().text += line.substr(0, line.size() - (continues ? 1 : 0));
    if (!continues) skip_until = hereDocumentEnd(all.back());
  }
  return all;
}

// Of a JSON list or of plain text.
compose::Words operandsOf(const std::string& text) {
  const Json list = parseJson(text).value_or(Json());
  if (list.is_array() && std::all_of(list.begin(), list.end(), std::mem_fn(&Json::is_string)))
    return list.get<compose::Words>();
  compose::Words words = quotedWordsOf(text);
  words.erase(std::ranges::find_if(words, [](const auto& one) { return one.starts_with('#'); }),
              words.end());
  return words;
}

class StageReader {
 public:
  void read(const Instruction& one) {
    compose::Words words = operandsOf(one.text);
    // The shell expands a command when the container starts.
    if (one.name == "cmd") stage_.command = fmt::to_string(fmt::join(words, " "));
    if (one.name == "entrypoint") {
      stage_.entrypoint = fmt::to_string(fmt::join(words, " "));
      stage_.has_shell_entrypoint = !withoutBlanks(one.text).starts_with('[');
    }
    if (compose::isOneOf(one.name, "from copy add"))
      std::erase_if(words, [](const auto& word) { return word.starts_with("--"); });
    if (words.empty()) return;
    for (std::string& word : words)
      word = expandVariables(word, one.name == "from" ? global_ : variables_);
    if (one.name == "from") beginStage(words);
    if (one.name == "env") readEnvironment(words);
    if (one.name == "user") stage_.user = words[0];
    if (one.name == "workdir") stage_.workdir = compose::joinPath(stage_.workdir, words[0]);
    if (one.name == "healthcheck") stage_.has_health_check = toLowerAscii(words[0]) != "none";
    for (const std::string& word : words) {
      if (compose::isOneOf(one.name, "copy add") && &word != &words.back())
        stage_.copies.push_back({.source = compose::joinPath(".", word),
                                 .target = compose::joinPath(stage_.workdir, words.back())});
      if (one.name == "arg") readArgument(word);
      if (one.name == "volume") stage_.volumes.insert(compose::joinPath("/", word));
      if (one.name == "expose" && !toLowerAscii(word).ends_with("/udp"))
        stage_.exposed.insert(word.substr(0, word.find('/')));
    }
  }

  FinalStage finish() {
    stage_.open_arguments = open_arguments_;
    return stage_;
  }

 private:
  void beginStage(const compose::Words& words) {
    if (!name_.empty()) earlier_[name_] = {stage_, variables_};
    const auto parent = earlier_.find(toLowerAscii(words[0]));
    std::tie(stage_, variables_) = parent != earlier_.end()
                                       ? parent->second
                                       : std::pair(FinalStage{.base = words[0]}, StageVariables());
    name_ = words.size() == 3 ? toLowerAscii(words[2]) : "";
  }

  void readEnvironment(compose::Words words) {
    if (!words[0].contains('='))  // ENV NAME VALUE
      words = {fmt::format("{}={}", words[0], fmt::join(words.begin() + 1, words.end(), " "))};
    for (const std::string& word : words) {
      const std::string name = word.substr(0, word.find('='));
      stage_.env[name] = variables_[name] = word.substr(word.find('=') + 1);
    }
  }

  void readArgument(const std::string& word) {
    const std::string name = word.substr(0, word.find('='));
    if (name != word)
      variables_[name] = word.substr(name.size() + 1);
    else if (global_.contains(name))
      variables_[name] = global_.at(name);
    else if (!compose::isOneOf(name, kArgumentsOfBuilders))
      open_arguments_.insert(name);
    if (stage_.base.empty() && name != word) global_[name] = variables_[name];
  }

  FinalStage stage_;
  std::string name_;
  StageVariables variables_;  // of ARG and ENV in this stage
  StageVariables global_;     // of ARG before the first stage
  std::map<std::string, std::pair<FinalStage, StageVariables>> earlier_;
  std::set<std::string> open_arguments_;
};

}  // namespace

bool FinalStage::hasWrapper() const {
  if (has_shell_entrypoint) return false;
  // `exec "$@"` runs the arguments, but `exec gunicorn "$@"` does not.
  for (const std::string_view line : splitAt(entrypoint_script, "\n")) {
    const auto words = looseWordsOf(line);
    if (words.size() == 2 && words[0] == "exec" && compose::isOneOf(words[1], "$@ ${@}"))
      return true;
  }
  if (!entrypoint_script.empty() &&
      !compose::containsAny(entrypoint_script, "$@ ${@ $* ${* $1 ${1"))
    return false;
  return compose::containsAny(entrypoint, "entrypoint .sh tini dumb-init exec");
}

std::vector<std::string> FinalStage::sourcesOf(const std::string& file) const {
  const std::string path = compose::joinPath(workdir, file);
  std::vector<std::string> sources;
  for (const auto& [source, target] : copies) {
    if (target == path || compose::baseName(source) == compose::baseName(path))
      sources.push_back(source);
    else if (target == "/" || compose::isAtOrBelow(path, target))
      sources.push_back(fmt::format("{}/{}", source, path.substr(target.size())));
  }
  std::ranges::reverse(sources);  // a later copy overwrites an earlier one
  if (compose::isAtOrBelow(path, workdir)) sources.push_back("." + path.substr(workdir.size()));
  return sources;
}

bool FinalStage::hasCodeIn(const std::string& dir) const {
  const std::string name = compose::baseName(dir);
  if (compose::isOneOf(name, "node_modules vendor .venv .next staticfiles")) return true;
  const bool is_for_code = compose::isAtOrBelow(workdir, dir) ||
                           compose::isOneOf(name, "app src dist www html htdocs public static");
  return std::ranges::any_of(copies, [&](const StageCopy& one) {
    return compose::isAtOrBelow(one.target, dir) && (is_for_code || one.source == ".");
  });
}

std::vector<std::string> looseWordsOf(std::string_view text) {
  std::vector<std::string> words;
  for (const std::string_view word : splitAt(text, " \t\r\"'"))
    if (!word.empty()) words.emplace_back(word);
  return words;
}

std::string expandVariables(std::string_view text, const StageVariables& values) {
  std::string expanded;
  while (expanded.size() < kLongestExpansion) {
    const size_t dollar = text.find('$');
    if (dollar == std::string_view::npos) break;
    expanded += text.substr(0, dollar);
    text.remove_prefix(dollar);
    const bool has_braces = text.starts_with("${") && text.contains('}');
    size_t end = has_braces ? text.find('}') + 1 : 1;
    while (!has_braces && end < text.size() && isAlphanumericOr("_", text.substr(end, 1))) ++end;
    const std::string_view inner = has_braces ? text.substr(2, end - 3) : text.substr(1, end - 1);
    const size_t fallback = inner.find(":-");
    if (const auto value = values.find(std::string(inner.substr(0, fallback)));
        value != values.end())
      expanded += value->second;
    else
      expanded +=
          fallback == std::string_view::npos ? text.substr(0, end) : inner.substr(fallback + 2);
    text.remove_prefix(end);
  }
  return expanded.append(text);
}

Result<FinalStage> readFinalStage(std::string_view dockerfile) {
  if (dockerfile.contains('\0'))
    return fail(Code::kBadInput, "the Dockerfile has a NUL byte; save it as UTF-8");
  dockerfile = withoutByteOrderMark(dockerfile);
  StageReader reader;
  for (const Instruction& one : instructionsOf(dockerfile)) reader.read(one);
  return reader.finish();
}

}  // namespace cctl::cli
