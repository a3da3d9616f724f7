#include "ops/artifacts/download.h"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>

#include "base/digest.h"
#include "base/file.h"
#include "model/core/host_paths.h"
#include "protocol/file_list.h"

namespace cctl::ops {
namespace {

constexpr Millis kDownloadSilence{3'600'000};

// Cuts a stream of bytes into the listed files, and verifies each.
class DownloadWriter {
 public:
  explicit DownloadWriter(const ReleaseDownload& download) : download_(download) {
    for (const protocol::ReleaseFile& file : download.files) total_ += file.size;
  }

  Result<void> begin() {
    CCTL_CHECK(removeTree(download_.directory));
    return openNext();
  }

  Result<void> feed(std::string_view bytes) {
    received_ += bytes.size();
    while (!bytes.empty()) {
      if (!file_) return fail(Code::kCorrupt, "its files are longer than its list says");
      const std::string_view part = bytes.substr(0, std::min<uint64_t>(bytes.size(), left_));
      CCTL_CHECK(writeAll(file_.get(), part));
      sha_.update(part);
      bytes.remove_prefix(part.size());
      left_ -= part.size();
      if (left_ > 0) break;
      CCTL_CHECK(closeFile());
      CCTL_CHECK(openNext());
    }
    return {};
  }

  Result<void> finish() const { return file_ ? failDiffers() : Result<void>(); }
  uint64_t received() const { return received_; }
  uint64_t total() const { return total_; }

 private:
  // Creates links and empty files on its way to the next file with content.
  Result<void> openNext() {
    while (!file_ && next_ < download_.files.size()) {
      const protocol::ReleaseFile& file = download_.files[next_++];
      const std::string path = paths::join(download_.directory, file.path);
      CCTL_CHECK(makeDirs(path.substr(0, path.rfind('/'))));
      if (!file.link.empty()) {
        if (::symlink(file.link.c_str(), path.c_str()) != 0) return failErrno(errno, path);
        continue;
      }
      CCTL_TRY(file_, openFile(path, O_WRONLY | O_CREAT | O_EXCL, file.executable ? 0755 : 0644));
      sha_ = Sha256();
      left_ = file.size;
      if (left_ == 0) CCTL_CHECK(closeFile());
    }
    return {};
  }

  Result<void> closeFile() {
    file_.reset();
    return sha_.hex() == current().sha256 ? Result<void>() : failDiffers();
  }

  Result<void> failDiffers() const {
    return fail(Code::kCorrupt, "{}: content differs from its digest", current().path);
  }

  const protocol::ReleaseFile& current() const { return download_.files[next_ - 1]; }

  const ReleaseDownload& download_;
  size_t next_ = 0;
  Fd file_;
  Sha256 sha_;
  uint64_t left_ = 0;  // of the open file
  uint64_t received_ = 0;
  uint64_t total_ = 0;
};

Result<void> downloadPath(Operation& operation, HostConnection& host,
                          const ReleaseDownload& download, const std::string& path,
                          DownloadWriter& writer) {
  const auto on_item = [&](const protocol::Frame& frame, ShimClient::Upload&) -> Result<void> {
    if (frame.kind != protocol::FrameKind::kData)
      return fail(Code::kCorrupt, "the shim sends no file");
    if (operation.isCancelled()) return fail(Code::kCancelled, "interrupted");
    CCTL_CHECK(writer.feed(frame.payload));
    operation.events.onTransfer(host.name.str(), writer.received(), writer.total());
    return {};
  };
  CCTL_CHECK(host.shim->call<protocol::Empty>(
      protocol::ReleaseReadRequest{download.service.str(), download.version.str(), path},
      Deadline::in(kDownloadSilence), operation.cancel, on_item, kDownloadSilence));
  return {};
}

}  // namespace

Result<void> downloadEachFile(Operation& operation, HostConnection& host,
                              const ReleaseDownload& download) {
  DownloadWriter writer(download);
  CCTL_CHECK(writer.begin());
  for (const protocol::ReleaseFile& file : download.files)
    if (file.size > 0) CCTL_CHECK(downloadPath(operation, host, download, file.path, writer));
  return writer.finish();
}

Result<void> downloadWholeRelease(Operation& operation, HostConnection& host,
                                  const ReleaseDownload& download) {
  DownloadWriter writer(download);
  CCTL_CHECK(writer.begin());
  const Result<void> read =
      downloadPath(operation, host, download, protocol::kWholeRelease, writer);
  // A shim that cannot send the whole release looks for a file of that name.
  if (!read && read.error().code == Code::kNotFound && writer.received() == 0)
    return downloadEachFile(operation, host, download);
  return read ? writer.finish() : read;
}

}  // namespace cctl::ops
