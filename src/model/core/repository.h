// The restic repository of one instance, and its snapshots.
#pragma once

#include <map>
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
  bool operator==(const BackupSnapshot&) const = default;

  std::string shortId() const { return id.substr(0, 8); }
};
using BackupSnapshots = std::vector<BackupSnapshot>;  // by epoch, serial and time

}  // namespace cctl
