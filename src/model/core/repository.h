// The restic repository of one instance, and its snapshots.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "base/clock.h"

namespace cctl {

struct Repository {
  std::string url{};
  std::map<std::string, std::string> env{};
  std::vector<std::string> secrets{};  // the values to mask
  bool operator==(const Repository&) const = default;
};

// An origin identifies a registry. Version 0.5.0 has recorded none.
inline std::string originName(const std::string& origin) {
  return origin.empty() ? "none" : origin;
}

struct BackupSnapshot {
  std::string id{};
  WallTime time{};
  // The data that it was made of; see protocol::BackupRecord.
  int epoch = 0;
  int serial = 0;
  bool is_complete = false;  // no other one is ever restored
  bool is_dump = false;
  bool is_empty = false;  // the data had no file
  std::string version{};
  std::vector<std::string> volumes{};  // of an image, unless it is a dump
  std::string origin{};
  std::string former_origin{};  // the originName() under which the same cluster has written before
  std::map<std::string, std::string> secret_marks{};  // by the secret's name
  uint64_t space = 0;                                 // that the data took on its disk; 0: unknown
  std::string seal{};              // the ID of a snapshot that stands in for the tag `complete`
  bool is_before_restore = false;  // the data that a replica set's restore has replaced
  // The number of databases outside its volumes. nullopt: an older build has made it.
  std::optional<int> layer_databases{};
  bool operator==(const BackupSnapshot&) const = default;

  std::string shortId() const { return id.substr(0, 8); }
};
using BackupSnapshots = std::vector<BackupSnapshot>;  // by epoch, serial and time

}  // namespace cctl
