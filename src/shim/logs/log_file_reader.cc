#include "shim/logs/log_file_reader.h"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <utility>

namespace cctl::shim {
namespace {

constexpr size_t kLogFileStep = 128U << 10;
constexpr size_t kLogFileSample = 256;
constexpr size_t kMostHeldOfLogFile = 8U << 20;

std::string joinedLines(const auto& lines) {
  std::string text;
  for (const std::string& line : lines) text += line;
  return text;
}

std::string bytesOfLogFile(const Fd& file, uint64_t offset, size_t limit) {
  std::string bytes(limit, '\0');
  const ssize_t got = ::pread(file.get(), bytes.data(), limit, static_cast<off_t>(offset));
  bytes.resize(static_cast<size_t>(std::max<ssize_t>(got, 0)));
  return bytes;
}

}  // namespace

LogFileReader::LogFileReader(FoundLogFile found, const protocol::LogFilesRequest& request,
                             std::optional<uint64_t> from)
    : request_(request),
      wanted_(static_cast<size_t>(std::max(request.lines, 0))),
      name_(std::move(found.name)),
      inode_(found.info.st_ino),
      first_size_(static_cast<uint64_t>(found.info.st_size)),
      file_(std::move(found.file)),
      filter_(request.grep, request.context),
      head_(readUpTo(0, kLogFileSample)) {
  // A text file may have zeros at one end, after a truncation or a power loss.
  const std::string tail = readUpTo(first_size_ - head_.size(), kLogFileSample);
  if (name_.ends_with(".gz") || head_.starts_with("\x1f\x8b")) {
    // Skip an archive that appears during the reading. Its lines were read before their rotation.
    if (!from && archive_.emplace().open(Fd(::fcntl(file_.get(), F_DUPFD_CLOEXEC, 0))))
      stage_ = Stage::kExisting;
    is_plain_text_ = false;
  } else if (head_.contains('\0') && tail.contains('\0')) {
    problem_ = "skipped: it is a binary file";
    is_plain_text_ = false;
  } else if (from) {
    offset_ = *from;
  } else if (request.grep.empty() || wanted_ == 0) {
    stage_ = Stage::kSeeking;
    offset_ = first_size_;
  } else {
    stage_ = Stage::kExisting;
  }
}

std::string LogFileReader::step() {
  if (stage_ == Stage::kSeeking) seekBack();
  if (stage_ == Stage::kSeeking) return {};
  return stage_ == Stage::kExisting ? readExisting() : readAppended();
}

// Moves to a line from which at least the wanted ones follow.
void LogFileReader::seekBack() {
  const size_t size = std::min<uint64_t>(offset_, kLogFileStep);
  offset_ -= size;
  const std::string bytes = readUpTo(offset_, size);
  for (size_t at = bytes.size(); at > 0; --at) {
    if (bytes[at - 1] != '\n' || ++newlines_ <= wanted_) continue;
    offset_ += at;
    stage_ = Stage::kExisting;
    return;
  }
  if (offset_ == 0 || first_size_ - offset_ > 2 * kMostHeldOfLogFile) stage_ = Stage::kExisting;
}

// Reads up to the size that the file had at first, because a program may write faster than this
// reads.
std::string LogFileReader::readExisting() {
  const std::string bytes =
      archive_ ? archive_->read(offset_, kLogFileStep)
               : readUpTo(offset_, std::min<uint64_t>(kLogFileStep, first_size_ - offset_));
  offset_ += bytes.size();
  hold(filter_.feed(bytes, {}));
  if (!bytes.empty()) return {};
  if ((archive_ || !request_.follow) && filter_.waitingBytes() > 0) hold(filter_.feed("\n", {}));
  if (held_.size() >= wanted_) problem_.clear();
  archive_.reset();
  stage_ = Stage::kAppended;
  return joinedLines(std::exchange(held_, {}));
}

void LogFileReader::hold(std::vector<std::string> lines) {
  for (std::string& line : lines) {
    held_bytes_ += line.size();
    held_.push_back(std::move(line));
    for (; held_.size() > wanted_ || held_bytes_ > kMostHeldOfLogFile; held_.pop_front()) {
      if (held_.size() <= wanted_) problem_ = "only the last 8 MiB of its lines are shown";
      held_bytes_ -= held_.front().size();
    }
  }
}

std::string LogFileReader::readAppended() {
  is_at_end_ = true;
  if (!is_plain_text_) return {};
  std::string lines;
  std::string head = readUpTo(0, kLogFileSample);
  if (!head.starts_with(head_) || (offset_ > 0 && readUpTo(offset_ - 1, 1).empty())) {
    lines = finish();
    offset_ = 0;
    mark_at_truncation_ = std::exchange(mark_, {});
  }
  head_ = std::move(head);
  std::string bytes = readUpTo(offset_, kLogFileStep);
  offset_ += bytes.size();
  is_at_end_ = bytes.empty();
  if (mark_.offset != offset_) {
    const size_t size = std::min<uint64_t>(offset_, kLogFileSample);
    mark_ = {offset_, readUpTo(offset_ - size, size)};
  }
  std::erase(bytes, '\0');  // a program without O_APPEND leaves a hole after a truncation
  return lines + joinedLines(filter_.feed(bytes, {}));
}

std::optional<uint64_t> LogFileReader::offsetInCopy(const FoundLogFile& other) const {
  for (const auto& [offset, before] : {mark_, mark_at_truncation_})
    if (!before.empty() &&
        bytesOfLogFile(other.file, offset - before.size(), before.size()) == before)
      return offset;
  return std::nullopt;
}

std::string LogFileReader::finish() {
  return filter_.waitingBytes() > 0 ? joinedLines(filter_.feed("\n", {})) : std::string();
}

protocol::LogFilePart LogFileReader::takePart() {
  return {.file = name_,
          .inode = inode_,
          .offset = offset_ - std::min<uint64_t>(offset_, filter_.waitingBytes()),
          .problem = std::exchange(problem_, {})};
}

std::string LogFileReader::readUpTo(uint64_t offset, size_t limit) const {
  return bytesOfLogFile(file_, offset, limit);
}

}  // namespace cctl::shim
