// Reads config/database.yml of a Rails application. Pure.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace cctl::cli {

// The files of the production databases, as far as they are plainly named. nullopt unless
// production uses SQLite. The text is an ERB template, which a YAML parser would reject.
std::optional<std::vector<std::string>> sqliteFilesOfRails(std::string_view text);

}  // namespace cctl::cli
