// Reads one of a program's own log files, in steps that are short enough for the loop: first its
// last lines, then whatever is appended.
#pragma once

#include <deque>
#include <optional>
#include <string>

#include "protocol/log_files.h"
#include "shim/logs/log_archive.h"
#include "shim/logs/log_directory.h"
#include "shim/logs/log_filter.h"

namespace cctl::shim {

class LogFileReader {
 public:
  // With `from`, it reads every line behind that offset. `request` must outlive it.
  LogFileReader(FoundLogFile found, const protocol::LogFilesRequest& request,
                std::optional<uint64_t> from);

  // Reads a little further. Returns only whole lines, so it may return nothing.
  std::string step();
  // The last line, if it lacks its newline.
  std::string finish();
  // The last step has reached the end of the file.
  bool isAtEnd() const { return is_at_end_; }
  bool hasReadExistingLines() const { return stage_ == Stage::kAppended; }
  // Its name and position, and a problem that has not been reported yet.
  protocol::LogFilePart takePart();

  // If `other` is a copy of this file, as `copytruncate` makes it: the offset up to which it has
  // been read.
  std::optional<uint64_t> offsetInCopy(const FoundLogFile& other) const;

  uint64_t inode() const { return inode_; }
  void rename(std::string name) { name_ = std::move(name); }

 private:
  enum class Stage { kSeeking, kExisting, kAppended };

  // A position in the file, with the bytes before it, by which a copy is recognized.
  struct Mark {
    uint64_t offset = 0;
    std::string before;
  };

  void seekBack();
  std::string readExisting();
  std::string readAppended();
  std::string readUpTo(uint64_t offset, size_t limit) const;
  void hold(std::vector<std::string> lines);

  const protocol::LogFilesRequest& request_;
  const size_t wanted_;
  std::string name_;
  const uint64_t inode_;
  const uint64_t first_size_;
  const Fd file_;  // stays open, so that no new file gets its inode
  bool is_plain_text_ = true;
  std::optional<ArchiveReader> archive_;
  LogFilter filter_;
  Stage stage_ = Stage::kAppended;
  uint64_t offset_ = 0;
  size_t newlines_ = 0;  // that the backward search has passed
  std::string head_;     // its first bytes, which change if it is truncated and grows again
  Mark mark_;
  Mark mark_at_truncation_;
  std::deque<std::string> held_;
  size_t held_bytes_ = 0;
  std::string problem_;
  bool is_at_end_ = false;
};

}  // namespace cctl::shim
