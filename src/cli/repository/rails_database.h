// Reads config/database.yml of a Rails application. Pure.
#pragma once

#include <string>
#include <string_view>
#include <vector>

namespace cctl::cli {

struct RailsDatabase {
  std::string adapter{};
  std::string file{};    // empty unless it is plainly named
  bool has_url = false;  // then Rails ignores DATABASE_URL
};

RailsDatabase railsDatabaseAt(const std::string& url);

// The databases of production, with the primary one first. The text is an ERB template, which a
// YAML parser would reject.
std::vector<RailsDatabase> productionDatabasesOfRails(std::string_view text);

}  // namespace cctl::cli
