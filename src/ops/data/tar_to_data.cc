#include "ops/data/tar_to_data.h"

#include <fmt/ranges.h>

#include <algorithm>
#include <ctime>
#include <utility>
#include <vector>

#include "model/core/utf8.h"
#include "protocol/data_archive.h"

namespace cctl::ops {

namespace packed = protocol::packed;

namespace {

using release::ArchiveEntry;
using PathSteps = std::vector<std::string>;

// Splits an entry's name into its parts. As in tar, an absolute name counts as a relative one.
Result<PathSteps> pathStepsOf(std::string_view name) {
  PathSteps steps;
  for (size_t at = 0, end = 0; at < name.size(); at = end + 1) {
    end = std::min(name.find('/', at), name.size());
    const std::string_view step = name.substr(at, end - at);
    if (step == "..")
      return fail(Code::kBadInput, "its entry \"{}\" leads out of the directory", printable(name));
    if (!step.empty() && step != ".") steps.emplace_back(step);
  }
  return steps;
}

// `found` are the volumes for which the archive has a directory.
Result<void> checkLayout(const VolumeLayout& layout, const std::set<std::string>& found,
                         bool may_be_export) {
  if (layout.only.empty() && found.empty())
    return fail(Code::kBadInput,
                "it has no directory with the name of a volume ({}); if it has the contents of "
                "one, pass --volume",
                fmt::join(layout.volumes, ", "));
  if (may_be_export && found.contains(layout.only))
    return fail(Code::kBadInput,
                "it looks like an export, with a directory for each volume; omit --volume, or "
                "unpack it as root and import the output of `tar -c -C {} .`",
                layout.only);
  return {};
}

// Reorders the entries: the shim's format nests them, but a tar archive may list them in any order.
class TarConverter {
 public:
  TarConverter(release::ArchiveReader& tar, const DataSink& sink,
               const std::optional<VolumeLayout>& layout)
      : tar_(tar), sink_(sink), layout_(layout) {}

  Result<void> run() {
    CCTL_TRY(std::optional<ArchiveEntry> entry, tar_.next());
    if (!entry)
      return fail(Code::kBadInput, "it has no entries; to import nothing, pack an empty directory");
    CCTL_TRY(const PathSteps first, pathStepsOf(entry->name));
    // An export of a container's data begins with a directory of root that has mode 0700.
    const bool may_be_export =
        first.empty() && entry->user.number == 0 && (entry->mode & 0777) == 0700;
    putHeader(packed::kDirectory, "",
              first.empty() ? *entry
                            : ArchiveEntry{.name = "", .mode = 0700, .modified = ::time(nullptr)});
    while (entry) {
      CCTL_CHECK(convert(*entry));
      CCTL_TRY(entry, tar_.next());
    }
    CCTL_CHECK(tar_.verify([](size_t) { return Result<void>(); }));
    if (layout_) CCTL_CHECK(checkLayout(*layout_, found_volumes_, may_be_export));
    out_.append(open_.size() + 1, packed::kEndOfDirectory);
    return sink_(out_);
  }

 private:
  void putName(char kind, std::string_view name) {
    out_ += kind;
    packed::appendText(out_, name);
  }

  void putHeader(char kind, std::string_view name, const ArchiveEntry& entry) {
    putName(kind, name);
    for (const uint64_t number :
         {uint64_t{entry.mode}, static_cast<uint64_t>(entry.modified), uint64_t{0}})
      packed::appendNumber(out_, number);
    for (const ArchiveEntry::Owner* owner : {&entry.user, &entry.group}) {
      packed::appendNumber(out_, owner->number);
      packed::appendText(out_, owner->name);
    }
  }

  void changeDirectory(const PathSteps& to) {
    const auto shared = static_cast<size_t>(std::ranges::mismatch(open_, to).in1 - open_.begin());
    out_.append(open_.size() - shared, packed::kEndOfDirectory);
    for (size_t i = shared; i < to.size(); ++i) putName(packed::kReenteredDirectory, to[i]);
    open_ = to;
  }

  Result<void> flushIfFull() {
    return out_.size() < packed::kBlockSize ? Result<void>() : sink_(std::exchange(out_, {}));
  }

  Result<void> putContent() {
    for (;;) {
      CCTL_TRY(const std::string_view bytes, tar_.read());
      if (bytes.empty()) return {};
      for (size_t at = 0; at < bytes.size(); at += packed::kBlockSize) {
        const std::string_view block = bytes.substr(at, packed::kBlockSize);
        const bool is_hole = packed::isZeros(block);
        out_ += is_hole ? packed::kZeros : packed::kBytes;
        if (!is_hole) out_ += block;
        CCTL_CHECK(flushIfFull());
      }
    }
  }

  Result<void> convert(const ArchiveEntry& entry) {
    using Kind = ArchiveEntry::Kind;
    CCTL_TRY(PathSteps parents, pathStepsOf(entry.name));
    if (parents.empty() && entry.kind == Kind::kDirectory) return {};
    if (parents.empty() || entry.kind == Kind::kOther)
      return fail(Code::kBadInput, "its entry \"{}\" is no file, directory, link or FIFO",
                  printable(entry.name));
    if (layout_ && layout_->volumes.contains(parents.front()) &&
        (parents.size() > 1 || entry.kind == Kind::kDirectory))
      found_volumes_.insert(parents.front());
    const std::string name = parents.back();
    parents.pop_back();
    changeDirectory(parents);
    if (entry.kind == Kind::kDirectory) {
      putHeader(packed::kDirectory, name, entry);
      open_.push_back(name);
    } else if (entry.kind == Kind::kFile) {
      putHeader(packed::kFile, name, entry);
      packed::appendNumber(out_, entry.size);
      CCTL_CHECK(putContent());
    } else if (entry.kind == Kind::kSymlink) {
      putHeader(packed::kSymlink, name, entry);
      packed::appendText(out_, entry.target);
    } else if (entry.kind == Kind::kHardLink) {
      CCTL_TRY(const PathSteps target, pathStepsOf(entry.target));
      putName(packed::kHardLink, name);
      packed::appendText(out_, fmt::format("{}", fmt::join(target, "/")));
    } else {
      putHeader(packed::kFifo, name, entry);
    }
    return flushIfFull();
  }

  release::ArchiveReader& tar_;
  const DataSink& sink_;
  const std::optional<VolumeLayout>& layout_;
  std::set<std::string> found_volumes_;
  std::string out_{packed::kMagic};
  PathSteps open_;
};

}  // namespace

Result<void> convertTarToData(release::ArchiveReader& tar, const DataSink& sink,
                              const std::optional<VolumeLayout>& layout) {
  return TarConverter(tar, sink, layout).run();
}

}  // namespace cctl::ops
