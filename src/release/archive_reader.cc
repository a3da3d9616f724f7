#include "release/archive_reader.h"

#include <archive.h>
#include <archive_entry.h>

#define ZLIB_CONST
#include <zlib.h>

#include <algorithm>
#include <cerrno>
#include <clocale>
#include <vector>

#include "model/core/utf8.h"
#include "release/decompressor.h"
#include "release/zip_directory.h"

namespace cctl::release {

// libarchive composes the accents of names (Unicode NFC), and has no option against it. It stores
// every name with this function, which the linker wraps so that it gets no conversion.
int storeArchiveName(void* to, const char* name, size_t size,
                     void* conversion) asm("__real_archive_mstring_copy_mbs_len_l");
int storeUnconvertedName(void* to, const char* name, size_t size,
                         void* conversion) asm("__wrap_archive_mstring_copy_mbs_len_l");
int storeUnconvertedName(void* to, const char* name, size_t size, void* /*conversion*/) {
  return storeArchiveName(to, name, size, nullptr);
}

namespace {

constexpr size_t kArchiveBlock = 256u << 10;

// libarchive decodes a name with the thread's locale to find the backslashes of Windows.
class Utf8Locale {
 public:
  Utf8Locale() : locale_(::newlocale(LC_CTYPE_MASK, "C.UTF-8", nullptr)) {
    if (locale_ != nullptr) previous_ = ::uselocale(locale_);
  }
  ~Utf8Locale() {
    if (locale_ == nullptr) return;
    ::uselocale(previous_);
    ::freelocale(locale_);
  }
  Utf8Locale(const Utf8Locale&) = delete;
  Utf8Locale& operator=(const Utf8Locale&) = delete;

 private:
  locale_t locale_;
  locale_t previous_ = nullptr;
};

std::string fileCapabilitiesOf(archive_entry* header) {
  const char* name = nullptr;
  const void* value = nullptr;
  size_t size = 0;
  archive_entry_xattr_reset(header);
  while (archive_entry_xattr_next(header, &name, &value, &size) == ARCHIVE_OK)
    if (std::string_view(name) == "security.capability")
      return {static_cast<const char*>(value), size};
  return {};
}

ArchiveEntry entryOf(archive_entry* header) {
  using Kind = ArchiveEntry::Kind;
  const auto text = [](const char* given) { return given != nullptr ? given : ""; };
  const auto entry = [&](Kind kind, const char* target = "") {
    return ArchiveEntry{
        kind,
        text(archive_entry_pathname(header)),
        target,
        archive_entry_perm(header),
        static_cast<uint64_t>(archive_entry_size(header)),
        archive_entry_mtime(header),
        {static_cast<uint64_t>(archive_entry_uid(header)), text(archive_entry_uname(header))},
        {static_cast<uint64_t>(archive_entry_gid(header)), text(archive_entry_gname(header))},
        fileCapabilitiesOf(header)};
  };
  const mode_t type = archive_entry_filetype(header);
  if (type == AE_IFDIR) return entry(Kind::kDirectory);
  if (const char* target = archive_entry_hardlink(header)) return entry(Kind::kHardLink, target);
  if (const char* target = archive_entry_symlink(header); target != nullptr && type == AE_IFLNK)
    return entry(Kind::kSymlink, target);
  if (type == AE_IFIFO) return entry(Kind::kFifo);
  return entry(type == AE_IFREG ? Kind::kFile : Kind::kOther);
}

class LibarchiveReader final : public ArchiveReader {
 public:
  // `fd` is -1 for a stream.
  LibarchiveReader(int fd, std::unique_ptr<Decompressor> decompressor)
      : fd_(fd), decompressor_(std::move(decompressor)) {}

  Result<void> startAsLayer() {
    needs_end_mark_ = false;
    archive_read_support_format_empty(reader_.get());
    return start();
  }

  Result<void> start() {
    archive* reader = reader_.get();
    archive_read_support_format_tar(reader);
    // Only a zip file's central directory has the modes and the links.
    if (fd_ >= 0) archive_read_support_format_zip_seekable(reader);
    const int status = decompressor_ ? archive_read_open(reader, this, nullptr, decompress, nullptr)
                                     : archive_read_open_fd(reader, fd_, kArchiveBlock);
    if (status != ARCHIVE_OK) return readError();
    return {};
  }

  Result<std::optional<ArchiveEntry>> next() override {
    archive_entry* header = nullptr;
    const int status = archive_read_next_header(reader_.get(), &header);
    if (status == ARCHIVE_EOF) return std::nullopt;
    if (status != ARCHIVE_OK && !(status == ARCHIVE_WARN && isAboutAcl())) return readError();
    ArchiveEntry entry = entryOf(header);
    unread_ = archive_entry_size(header);
    has_data_ = true;
    if (entry.kind == ArchiveEntry::Kind::kSymlink) links_.emplace_back(entries_, entry);
    ++entries_;
    return entry;
  }

  Result<std::string_view> read() override {
    size_t size = 0;
    while (has_data_ && size < block_.size()) {
      const la_ssize_t got =
          archive_read_data(reader_.get(), block_.data() + size, block_.size() - size);
      if (got < 0) return readError();
      size += static_cast<size_t>(got);
      has_data_ = got > 0;
    }
    // libarchive may report the end of a sparse file before its last hole.
    const auto whole = static_cast<size_t>(
        std::clamp(unread_, static_cast<int64_t>(size), static_cast<int64_t>(block_.size())));
    if (whole > size && isZip()) return fail(Code::kBadInput, "an entry's size is damaged");
    std::fill_n(block_.data() + size, whole - size, '\0');
    unread_ -= static_cast<int64_t>(whole);
    return std::string_view(block_.data(), whole);
  }

  Result<void> verify(const std::function<Result<void>(size_t)>& on_padding) override {
    if (isZip()) return verifyZip();
    if (needs_end_mark_) CCTL_CHECK(verifyEndMark());
    while (decompressor_) {
      CCTL_TRY(const std::string_view padding, decompressor_->next());
      if (padding.empty()) break;
      if (fd_ < 0) CCTL_CHECK(verifyZeros(padding));
      CCTL_CHECK(on_padding(padding.size()));
    }
    return {};
  }

 private:
  static la_ssize_t decompress(archive* reader, void* self, const void** data) {
    auto& me = *static_cast<LibarchiveReader*>(self);
    const Result<std::string_view> block = me.decompressor_->next();
    if (!block) {
      me.decompression_error_ = block.error();
      archive_set_error(reader, EIO, "decompression failed");
      return -1;
    }
    me.last_block_ = *block;
    me.delivered_ += static_cast<int64_t>(block->size());
    *data = block->data();
    return static_cast<la_ssize_t>(block->size());
  }

  static Result<void> verifyZeros(std::string_view bytes) {
    if (bytes.find_first_not_of('\0') == std::string_view::npos) return {};
    return fail(Code::kBadInput, "it is damaged: data follows its end");
  }

  // libarchive also accepts an archive that is cut off between two entries.
  Result<void> verifyEndMark() const {
    const int64_t consumed = archive_filter_bytes(reader_.get(), 0);
    if (consumed - archive_read_header_position(reader_.get()) < 512)
      return fail(Code::kBadInput, "it is truncated");
    if (fd_ >= 0) return {};  // tar ignores what follows in a file
    const auto unread = std::min(static_cast<size_t>(delivered_ - consumed), last_block_.size());
    return verifyZeros(last_block_.substr(last_block_.size() - unread));
  }

  bool isZip() const {
    return (archive_format(reader_.get()) & ARCHIVE_FORMAT_BASE_MASK) == ARCHIVE_FORMAT_ZIP;
  }

  std::string_view reason() const {
    const char* text = archive_error_string(reader_.get());
    return text != nullptr ? text : "unknown error";
  }

  // tar does not read access control lists unless it is asked to.
  bool isAboutAcl() const { return reason().contains("SCHILY.acl"); }

  std::unexpected<Error> readError() const {
    if (decompression_error_) return fail(*decompression_error_);
    if (fd_ < 0)
      return fail(Code::kBadInput,
                  "it is damaged, or not a .tar, .tar.gz, .tar.xz or .tar.zst archive ({})",
                  printable(reason()));
    return fail(Code::kBadInput,
                "it is damaged or not supported ({}); --unpack needs an intact .tar, .tar.gz, "
                ".tar.xz, .tar.zst or .zip file",
                printable(reason()));
  }

  // libarchive stops silently at some damage to the directory, and checks no link's checksum.
  Result<void> verifyZip() const {
    CCTL_TRY(const std::vector<uint32_t> checksums, readZipChecksums(fd_));
    if (checksums.size() != entries_)
      return fail(Code::kBadInput, "it is damaged: only {} of its {} entries can be read", entries_,
                  checksums.size());
    for (const auto& [index, link] : links_)
      if (crc32_z(0, reinterpret_cast<const Bytef*>(link.target.data()), link.target.size()) !=
          checksums[index])
        return fail(Code::kBadInput, "the link \"{}\" is damaged", printable(link.name));
    return {};
  }

  const int fd_;
  Utf8Locale locale_;
  const std::unique_ptr<Decompressor> decompressor_;  // null: the file is not compressed
  std::optional<Error> decompression_error_;          // libarchive would replace its text
  std::unique_ptr<archive, decltype(&archive_read_free)> reader_{archive_read_new(),
                                                                 archive_read_free};
  std::vector<char> block_ = std::vector<char>(kArchiveBlock);
  int64_t unread_ = 0;  // of the size that the current entry declares
  bool has_data_ = false;
  bool needs_end_mark_ = true;
  std::string_view last_block_;  // of the decompressor
  int64_t delivered_ = 0;
  size_t entries_ = 0;
  std::vector<std::pair<size_t, ArchiveEntry>> links_;  // with their positions
};

}  // namespace

Result<std::unique_ptr<ArchiveReader>> ArchiveReader::open(int fd) {
  auto reader = std::make_unique<LibarchiveReader>(fd, Decompressor::open(fd));
  CCTL_CHECK(reader->start());
  return std::unique_ptr<ArchiveReader>(std::move(reader));
}

Result<std::unique_ptr<ArchiveReader>> ArchiveReader::openLayer(int fd) {
  auto reader = std::make_unique<LibarchiveReader>(fd, Decompressor::open(fd));
  CCTL_CHECK(reader->startAsLayer());
  return std::unique_ptr<ArchiveReader>(std::move(reader));
}

Result<std::unique_ptr<ArchiveReader>> ArchiveReader::openStream(int fd) {
  CCTL_TRY(auto decompressor, Decompressor::openStream(fd));
  auto reader = std::make_unique<LibarchiveReader>(-1, std::move(decompressor));
  CCTL_CHECK(reader->start());
  return std::unique_ptr<ArchiveReader>(std::move(reader));
}

}  // namespace cctl::release
