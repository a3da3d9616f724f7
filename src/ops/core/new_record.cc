#include "ops/core/new_record.h"

#include <fmt/ranges.h>

#include <string_view>
#include <vector>

#include "base/split.h"
#include "base/text.h"

namespace cctl::ops {

ChangeRecord newRecord(const Operation& operation, std::string action, std::string id) {
  ChangeRecord record;
  record.identity = operation.identity;
  record.ssh_login = operation.fleet.sshLogin();
  record.command = operation.command;
  record.began = operation.runtime().wall();
  record.id = std::move(id);
  record.action = std::move(action);
  return record;
}

std::string withoutOtherSets(const std::string& command, const std::set<ServiceName>& own) {
  constexpr size_t kLongestWhole = 400;
  if (command.size() <= kLongestWhole) return command;
  const std::vector<std::string_view> words = splitAt(command, " ");
  std::vector<std::string_view> kept;
  size_t omitted = 0;
  for (size_t i = 0; i < words.size(); ++i) {
    const bool has_two_words = words[i] == "--set" && i + 1 < words.size();
    const std::string_view value = has_two_words                    ? words[i + 1]
                                   : words[i].starts_with("--set=") ? words[i].substr(6)
                                                                    : std::string_view();
    if (value.empty() || own.contains(ServiceName(std::string(value.substr(0, value.find('=')))))) {
      kept.push_back(words[i]);
      continue;
    }
    ++omitted;
    if (has_two_words) ++i;
  }
  if (omitted == 0) return command;
  return fmt::format("{} # and --set for {}", fmt::join(kept, " "),
                     counted(omitted, "other service"));
}

}  // namespace cctl::ops
