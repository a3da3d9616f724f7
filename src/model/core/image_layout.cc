#include "model/core/image_layout.h"

#include <charconv>

#include "base/digest.h"
#include "base/split.h"
#include "model/core/release_tree.h"

namespace cctl {
namespace {

constexpr std::string_view kImageTableHeader = "clusterctl-image 1\n";

std::string escapeTableField(std::string_view bytes) {
  std::string text;
  for (const char c : bytes) {
    if (c >= ' ' && c <= '~' && c != '%')
      text += c;
    else
      text += fmt::format("%{:02x}", static_cast<unsigned char>(c));
  }
  return text;
}

template <typename T>
bool readTableNumber(std::string_view text, T& number, int base = 10) {
  const auto [end, error] = std::from_chars(text.begin(), text.end(), number, base);
  return error == std::errc() && end == text.end();
}

bool readTableField(std::string_view text, std::string& bytes) {
  for (size_t at = 0; at < text.size(); ++at) {
    auto byte = static_cast<unsigned char>(text[at]);
    if (byte == '%') {
      if (!readTableNumber(text.substr(at + 1, 2), byte, 16)) return false;
      at += 2;
    }
    bytes += static_cast<char>(byte);
  }
  return true;
}

bool readTableLine(std::string_view line, ImageEntry& entry) {
  if (std::ranges::count(line, '\t') != 7) return false;
  const std::vector<std::string_view> fields = splitAt(line, "\t");
  if (fields[0].size() != 1 || fields[0].find_first_of("dflp") != 0) return false;
  entry.kind = static_cast<ImageEntry::Kind>(fields[0][0]);
  return readTableNumber(fields[1], entry.mode, 8) && entry.mode <= 07777 &&
         readTableNumber(fields[2], entry.uid) && readTableNumber(fields[3], entry.gid) &&
         readTableNumber(fields[4], entry.modified) && readTableField(fields[5], entry.path) &&
         readTableField(fields[6], entry.target) && readTableField(fields[7], entry.capabilities);
}

bool mayFollowInTable(const std::vector<ImageEntry>& earlier, const ImageEntry& entry) {
  const std::string& path = entry.path;
  if (earlier.empty()) return path.empty() && entry.kind == ImageEntry::Kind::kDirectory;
  const std::string name = path.substr(path.rfind('/') + 1);
  if (path <= earlier.back().path || path.size() > kMaxImagePath || path.starts_with('/') ||
      path.contains('\0') || name.empty() || name == "." || name == "..")
    return false;
  const ImageEntry* parent = findImageEntry(earlier, imageParentOf(path));
  return parent != nullptr && parent->kind == ImageEntry::Kind::kDirectory;
}

}  // namespace

std::string_view imageParentOf(std::string_view path) {
  const size_t slash = path.rfind('/');
  return path.substr(0, slash == std::string_view::npos ? 0 : slash);
}

std::string imageContentPath(const ImageEntry& file) {
  const std::string path =
      std::string(kImageContent) + (file.target.empty() ? file.path : file.target);
  return checkReleasePath(path) ? path : "renamed/" + sha256Hex(path);
}

const ImageEntry* findImageEntry(const std::vector<ImageEntry>& entries, std::string_view path) {
  const auto found = std::partition_point(entries.begin(), entries.end(),
                                          [&](const ImageEntry& one) { return one.path < path; });
  return found != entries.end() && found->path == path ? &*found : nullptr;
}

std::string encodeImageTable(const std::vector<ImageEntry>& entries) {
  std::string text(kImageTableHeader);
  for (const ImageEntry& one : entries)
    text += fmt::format("{}\t{:o}\t{}\t{}\t{}\t{}\t{}\t{}\n", static_cast<char>(one.kind), one.mode,
                        one.uid, one.gid, one.modified, escapeTableField(one.path),
                        escapeTableField(one.target), escapeTableField(one.capabilities));
  return text;
}

Result<std::vector<ImageEntry>> parseImageTable(std::string_view text) {
  if (!text.starts_with(kImageTableHeader))
    return fail(Code::kRefused, "the image's table has an unknown format; upgrade clusterctl");
  text.remove_prefix(kImageTableHeader.size());
  std::vector<ImageEntry> entries;
  while (!text.empty() || entries.empty()) {
    const size_t end = text.find('\n');
    ImageEntry entry;
    if (end == std::string_view::npos || entries.size() == kMaxImageEntries ||
        !readTableLine(text.substr(0, end), entry) || !mayFollowInTable(entries, entry))
      return fail(Code::kCorrupt, "entry {} of the image's table is invalid", entries.size() + 1);
    entries.push_back(std::move(entry));
    text.remove_prefix(end + 1);
  }
  return entries;
}

}  // namespace cctl
