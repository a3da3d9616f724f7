#include "shim/os/nss.h"

#include <algorithm>
#include <charconv>
#include <chrono>
#include <map>

#include "base/clock.h"
#include "base/file.h"
#include "shim/launch/command.h"

namespace cctl::shim {
namespace {

constexpr Millis kNssTimeout{5'000};
// One request looks a user up several times. A slow server must delay it only once.
constexpr Millis kNssMinAge{1'000};
constexpr int kGetentUnknownKey = 2;  // exit status

struct NssAnswer {
  Result<std::string> line = fail(Code::kNotFound, "not asked yet");
  SteadyTime received{};
  bool stale = false;

  bool isRecent() const { return std::chrono::steady_clock::now() - received < kNssMinAge; }
};

std::map<std::vector<std::string>, NssAnswer>& nssAnswers() {
  static std::map<std::vector<std::string>, NssAnswer> answers;
  return answers;
}

Result<std::string> runNssQuery(const std::vector<std::string>& argv) {
  const CommandResult result = runLookup(argv, kNssTimeout);
  if (result.succeeded()) return result.output.substr(0, result.output.find('\n'));
  const bool lacks_program = result.not_started && result.not_started->code == Code::kFailed;
  const bool is_unknown = lacks_program || result.exit.exit_status == kGetentUnknownKey;
  return fail(is_unknown ? Code::kNotFound : Code::kError, "'{}': {}", fmt::join(argv, " "),
              result.describe());
}

// If a query fails for another reason than an unknown key, the last good answer stays in use.
Result<std::string> queryNss(std::string_view database, const std::vector<std::string>& argv) {
  auto [entry, is_new] = nssAnswers().try_emplace(argv);
  NssAnswer& answer = entry->second;
  if (!is_new && (answer.line ? !answer.stale : answer.isRecent())) return answer.line;
  const bool in_use = hasNssSource(readFile("/etc/nsswitch.conf").value_or(""), database);
  Result<std::string> line = fail(Code::kNotFound, "NSS is not in use");
  if (in_use) line = runNssQuery(argv);
  if (line || !answer.line || line.error().code == Code::kNotFound) answer.line = std::move(line);
  answer.received = std::chrono::steady_clock::now();
  answer.stale = false;
  return answer.line;
}

// Removes the first word from `text` and returns it. Empty at the end.
std::string_view takeNssWord(std::string_view& text) {
  text.remove_prefix(std::min(text.find_first_not_of(" \t:"), text.size()));
  const size_t end = text.starts_with('[') ? std::min(text.find(']'), text.size()) + 1
                                           : text.find_first_of(" \t:[");
  const std::string_view word = text.substr(0, end);
  text.remove_prefix(word.size());
  return word;
}

}  // namespace

bool hasNssSource(std::string_view nsswitch, std::string_view database) {
  while (!nsswitch.empty()) {
    std::string_view line = nsswitch.substr(0, nsswitch.find('\n'));
    nsswitch.remove_prefix(std::min(line.size() + 1, nsswitch.size()));
    line = line.substr(0, line.find('#'));
    const std::string_view name = takeNssWord(line);
    if (name != database && !(name == "initgroups" && database == "group")) continue;
    for (auto word = takeNssWord(line); !word.empty(); word = takeNssWord(line))
      if (word != "files" && !word.starts_with('[')) return true;
  }
  return false;
}

Result<std::string> nssPasswdLine(const std::string& user) {
  return queryNss("passwd", {"getent", "passwd", "--", user});
}

Result<std::vector<gid_t>> nssGroups(const std::string& user) {
  std::vector<gid_t> groups;
  const auto line = queryNss("group", {"id", "-G", "--", user});
  if (!line && line.error().code == Code::kNotFound) return groups;
  if (!line) return fail(line.error());
  std::string_view rest = *line;
  for (auto word = takeNssWord(rest); !word.empty(); word = takeNssWord(rest))
    if (gid_t gid = 0; std::from_chars(word.begin(), word.end(), gid).ec == std::errc())
      groups.push_back(gid);
  return groups;
}

void refreshNssAnswers() {
  for (auto& [argv, answer] : nssAnswers()) answer.stale = answer.stale || !answer.isRecent();
}

}  // namespace cctl::shim
