#include "cli/repository/rails_database.h"

#include <map>

#include "base/split.h"
#include "cli/repository/final_stage.h"

namespace cctl::cli {

RailsDatabase railsDatabaseAt(const std::string& url) {
  const size_t colon = url.find(':');
  std::string file = url.substr(0, url.find('?')).erase(0, colon + 1);
  if (file.starts_with("///")) file.erase(0, 2);
  return {.adapter = url.substr(0, colon), .file = file};
}

std::vector<RailsDatabase> productionDatabasesOfRails(std::string_view text) {
  struct Block {
    std::string key{};
    size_t indent = 0;
    bool is_production = false;
    RailsDatabase database{};
  };
  std::vector<Block> blocks;              // one for each key
  std::vector<size_t> parents;            // of the current line
  std::map<std::string, size_t> aliases;  // such as "*default"
  for (const std::string_view raw : splitAt(text, "\r\n")) {
    const std::string_view line = raw.substr(0, raw.find('#'));
    std::vector<std::string> words = looseWordsOf(line);
    if (words.empty() || !words[0].ends_with(':')) continue;
    words.resize(2);
    const std::string& value = words[1];
    Block block{.key = words[0], .indent = line.find_first_not_of(' ')};
    while (!parents.empty() && blocks[parents.back()].indent >= block.indent) parents.pop_back();
    block.is_production = (parents.empty() ? block : blocks[parents.front()]).key == "production:";
    RailsDatabase& parent = (parents.empty() ? block : blocks[parents.back()]).database;
    if (value.starts_with('&')) aliases["*" + value.substr(1)] = blocks.size();
    if (aliases.contains(value)) {
      const RailsDatabase& base = blocks[aliases.at(value)].database;
      RailsDatabase& merged = block.key == "<<:" ? parent : block.database;
      if (merged.adapter.empty()) merged.adapter = base.adapter;
      if (merged.file.empty()) merged.file = base.file;
      merged.has_url |= base.has_url;
    }
    if (block.key == "adapter:") parent.adapter = value;
    if (block.key == "database:") parent.file = value;
    if (block.key == "url:") {
      parent = railsDatabaseAt(value);
      parent.has_url = true;
    }
    if (parent.file.contains("<%")) parent.file.clear();
    parents.push_back(blocks.size());
    blocks.push_back(block);
  }
  std::vector<RailsDatabase> databases;
  for (const Block& one : blocks)
    if (one.is_production && !one.database.adapter.empty())
      databases.insert(one.key == "primary:" ? databases.begin() : databases.end(), one.database);
  return databases;
}

}  // namespace cctl::cli
