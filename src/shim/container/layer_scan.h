// Finds SQLite databases in writable layers, by their header. It follows no link there. Blocks.
#pragma once

#include <array>
#include <string>
#include <vector>

#include "base/clock.h"
#include "protocol/disks.h"

namespace cctl::shim {

// Of the files that make up a database. SQLite rebuilds "-shm".
inline constexpr std::array kDatabaseSuffixes{"", "-wal", "-journal"};

struct FoundDatabase {
  std::string path{};  // in the container
  uint64_t bytes = 0;  // with its journal
  WallTime written{};
};
using FoundDatabases = std::vector<FoundDatabase>;

// `image` is the tree below the layer, or empty. A database that was only opened does not count.
FoundDatabases findDatabases(const std::string& layer, const std::string& image = "");
// The same by a container's directory.
FoundDatabases databasesOfContainer(const std::string& dir);

// The first few.
protocol::LayerDatabases describeDatabases(const FoundDatabases& found, const std::string& image);

// The directories of this host's containers, also of those that have ended.
std::vector<std::string> containerDirs(const std::string& root);
bool containerLives(const std::string& dir);
// Of the running containers of an instance such as "blog/0".
protocol::LayerDatabases liveDatabasesOf(const std::string& root, const std::string& instance);

}  // namespace cctl::shim
