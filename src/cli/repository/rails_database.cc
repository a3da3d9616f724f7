#include "cli/repository/rails_database.h"

#include <map>

#include "base/split.h"
#include "cli/repository/final_stage.h"

namespace cctl::cli {

std::optional<std::vector<std::string>> sqliteFilesOfRails(std::string_view text) {
  std::map<std::string, std::string> adapters;  // by section and by alias, as in "*default"
  std::vector<std::string> files;
  std::string section;
  std::string alias;
  for (const std::string_view line : splitAt(text, "\r\n")) {
    std::vector<std::string> words = looseWordsOf(line.substr(0, line.find('#')));
    if (words.empty() || !words[0].ends_with(':')) continue;
    words.resize(2);
    const std::string& key = words[0];
    const std::string& value = words[1];
    if (line.starts_with(key)) {
      section = key;
      alias = value.starts_with('&') ? "*" + value.substr(1) : "";
    }
    if (value.starts_with('*')) adapters[section] = adapters[alias] = adapters[value];
    if (key == "adapter:" || key == "url:") adapters[section] = adapters[alias] = value;
    if (section == "production:" && key == "database:" && line.find("<%") == std::string_view::npos)
      files.push_back(value);
  }
  if (!adapters["production:"].starts_with("sqlite3")) return std::nullopt;
  return files;
}

}  // namespace cctl::cli
