// The commands of a schedule, and those that the product recommends.
#pragma once

#include "sim/ops/commands.h"

namespace cctl::opsim {

struct CommandLine {
  // `text` lacks the name of the program. The `--to` of `migrate` is optional.
  explicit CommandLine(const std::string& text);

  bool has(const std::string& option) const { return options.contains(option); }
  // Empty if there is none. The command's name is word 0.
  std::string word(size_t at) const { return at < words.size() ? words[at] : ""; }
  // nullopt if it changes nothing, or if the simulator does not have it.
  // `checkout` is that of a job with `--settings`.
  std::optional<Command> command(const Inventory* checkout = nullptr) const;

  std::vector<std::string> words;
  std::set<std::string> options;
  std::map<std::string, std::string> set_versions;
};

}  // namespace cctl::opsim
