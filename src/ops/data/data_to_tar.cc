#include "ops/data/data_to_tar.h"

#include <algorithm>
#include <utility>

#include "protocol/data_archive.h"

namespace cctl::ops {

namespace packed = protocol::packed;

// Once the bytes have ended, every value is empty.
class DataToTar::Cursor {
 public:
  explicit Cursor(std::string_view bytes) : rest(bytes) {}

  std::string_view take(uint64_t size) {
    is_short = is_short || size > rest.size();
    return is_short ? std::string_view() : std::exchange(rest, rest.substr(size)).substr(0, size);
  }
  char kind() { return static_cast<char>(packed::numberOf(take(1))); }
  uint64_t number() { return packed::numberOf(take(8)); }
  std::string text() { return std::string(take(number())); }

  std::string_view rest;
  bool is_short = false;
};

Result<void> DataToTar::feed(std::string_view bytes) {
  pending_ += bytes;
  std::string_view rest = pending_;
  for (Cursor in(rest); !in.is_short;) {
    rest = in.rest;
    CCTL_CHECK(unwritten_ > 0 ? convertBlock(in) : convertRecord(in));
  }
  pending_.erase(0, pending_.size() - rest.size());
  if (pending_.size() <= 2 * packed::kBlockSize) return {};
  return fail(Code::kCorrupt, "the shim sent a record that is too long");
}

Result<void> DataToTar::convertBlock(Cursor& in) {
  static const std::string zeros(packed::kBlockSize, '\0');
  const uint64_t size = std::min<uint64_t>(unwritten_, packed::kBlockSize);
  const std::string_view block =
      in.kind() == packed::kZeros ? std::string_view(zeros).substr(0, size) : in.take(size);
  if (in.is_short) return {};
  unwritten_ -= size;
  return tar_.write(block);
}

Result<void> DataToTar::convertRecord(Cursor& in) {
  using Kind = release::ArchiveEntry::Kind;
  const bool is_ours =
      has_begun_ ? !directories_.empty() : in.take(packed::kMagic.size()) == packed::kMagic;
  const char kind = in.kind();
  if (in.is_short) return {};
  if (!is_ours || (!has_begun_ && kind != packed::kDirectory))
    return fail(Code::kCorrupt, "the shim sent no archive that this clusterctl can read");
  if (kind == packed::kEndOfDirectory) {
    directories_.pop_back();
    return {};
  }
  release::ArchiveEntry entry{Kind::kHardLink,
                              (has_begun_ ? directories_.back() + "/" : ".") + in.text()};
  if (kind == packed::kHardLink) {
    entry.target = "./" + in.text();
    entry.mode = 0600;
  } else {
    entry.kind = kind == packed::kDirectory ? Kind::kDirectory
                 : kind == packed::kFile    ? Kind::kFile
                 : kind == packed::kSymlink ? Kind::kSymlink
                                            : Kind::kFifo;
    entry.mode = static_cast<mode_t>(in.number() & 07777);
    entry.modified = static_cast<int64_t>(in.number());
    in.number();  // nanoseconds
    entry.user = {in.number(), in.text()};
    entry.group = {in.number(), in.text()};
    if (kind == packed::kFile) entry.size = in.number();
    if (kind == packed::kSymlink) entry.target = in.text();
  }
  if (in.is_short) return {};
  has_begun_ = true;
  unwritten_ = entry.size;
  if (kind == packed::kDirectory) directories_.push_back(entry.name);
  return tar_.add(entry);
}

Result<void> DataToTar::finish() {
  if (!has_begun_ || !directories_.empty() || !pending_.empty())
    return fail(Code::kCorrupt, "the shim sent an incomplete archive");
  return tar_.finish();
}

}  // namespace cctl::ops
