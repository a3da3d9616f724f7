// The releases installed on this host: ROOT/services/S/VERSION, immutable.
#pragma once

#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <unordered_map>
#include <vector>

#include "base/clock.h"
#include "base/digest.h"
#include "base/fd.h"
#include "shim/os/background.h"
#include "shim/os/shared_number.h"
#include "shim/releases/intact_release.h"
#include "shim/releases/release_check.h"
#include "shim/releases/release_manifest.h"

namespace cctl::shim {

class Store;

constexpr size_t kMostSignatures = 64;           // of one release
constexpr size_t kLongestSignature = 16u << 10;  // bytes of one

// One release on its way in. Where it is installed already, and is still what was installed, that
// is all. Else it first links or copies what other versions of the service have already, a slice at
// a time, then takes the bytes of the rest, then moves the whole into place. Destroyed before that,
// it leaves nothing. Must not outlive its store.
//
// Files are linked only between releases that were pushed with `share`: the versions of a service,
// and the processes of an application. A later push without it replaces the links with copies.
class Incoming {
 public:
  ~Incoming();

  // Checks or copies at most about `budget` bytes; true when needed() is final.
  [[nodiscard]] Result<bool> reuse(size_t budget);
  // Indices into the request's files whose contents are to be sent, in this order.
  const std::vector<uint32_t>& needed() const { return needed_; }

  [[nodiscard]] Result<void> feed(std::string_view bytes);
  // Whether the contents of needed files are due, and none has arrived.
  bool awaitsAllContent() const { return received_ == 0 && need_next_ < needed_.size(); }
  // Feeds the contents from a pack and seals. Call it in a child process that keeps openFd() open,
  // and then markUnpacked().
  [[nodiscard]] Result<void> unpack(const std::string& pack);
  int openFd() const { return file_.get(); }
  void markUnpacked();
  // Whether finish() would block for long. If so, call seal() in a child process and then
  // markSealed().
  bool isSlowToSeal() const {
    return !check_ && need_next_ == needed_.size() &&
           (manifest_.hasManyFiles() || !foreign_.empty());
  }
  [[nodiscard]] Result<void> seal();
  void markSealed();
  // Checks that all came, makes it durable and visible. False: the same release was installed
  // already, or meanwhile by another push.
  [[nodiscard]] Result<bool> finish();
  // Where what was installed had been altered; "" when nothing was there.
  const std::string& damage() const { return damage_; }
  uint64_t received() const { return received_; }

 private:
  friend class Store;
  Incoming(Store& store, ReleaseManifest manifest, std::vector<protocol::ReleaseFile> order);

  [[nodiscard]] Result<void> begin();
  void chooseSources();
  // Whether the service can now write to an installed release that may share its files.
  bool endsSharing() const;
  [[nodiscard]] Result<void> makeDirectoryOrLink(const protocol::ReleaseFile& file);
  [[nodiscard]] Result<void> openNext();
  [[nodiscard]] Result<void> openFile(const protocol::ReleaseFile& file);
  [[nodiscard]] Result<void> write(std::string_view bytes);
  [[nodiscard]] Result<void> closeFile(const protocol::ReleaseFile& file);
  [[nodiscard]] Result<bool> copySome(size_t& budget);
  // Links the equal file of `other` to `path`. The caller must check its content.
  bool linkFrom(const ReleaseManifest* other, const protocol::ReleaseFile& file,
                const std::string& path) const;
  bool linkUnread(const protocol::ReleaseFile& file);
  [[nodiscard]] Result<void> shareWithOtherServices() const;
  [[nodiscard]] Result<void> repairInPlace() const;
  [[nodiscard]] Result<void> checkSpace() const;
  // An installed file with this content, or "".
  std::string pathOfContent(const std::string& sha256) const;
  void takeNeed(uint32_t index);

  Store& store_;
  std::shared_ptr<const ReleaseManifest> installed_;  // before this one
  std::unique_ptr<ReleaseCheck> check_;               // of that; stays when it is whole
  std::string damage_;
  std::vector<Difference> damaged_;
  ReleaseManifest manifest_;
  std::vector<protocol::ReleaseFile> order_;  // as in the request
  std::string dir_;
  TreeCursor cursor_{dir_};
  std::optional<IntactRelease> base_;
  SharedNumber sealed_fingerprint_ = makeSharedNumber();
  std::string last_parent_;  // the directory that was made last
  uint32_t reuse_next_ = 0;
  Fd source_;                        // of the file being copied
  std::optional<FileCheck> linked_;  // of the file that was just linked
  std::vector<uint32_t> needed_;
  size_t need_next_ = 0;
  Fd file_;
  Sha256 sha_;
  uint64_t written_ = 0;  // of the open file
  uint64_t received_ = 0;
  bool finished_ = false;
  bool sealed_ = false;
  // The other versions of the service and the same release of other services, and their files by
  // SHA-256.
  std::vector<std::shared_ptr<const ReleaseManifest>> others_;
  std::vector<std::shared_ptr<const ReleaseManifest>> sharing_;  // those of them that share files
  std::vector<std::shared_ptr<const ReleaseManifest>> foreign_;  // other services' images that do
  std::vector<uint32_t> unshared_;                               // the files that `sharing_` lacks
  size_t indexed_ = 0;                                           // of others_
  std::unordered_map<std::string_view,
                     std::pair<const ReleaseManifest*, const protocol::ReleaseFile*>>
      contents_;
};

// Not thread-safe; blocks on the disk.
class Store {
 public:
  // `clock` must outlive it, and so must `remover`, which deletes releases with many files.
  Store(std::string root, const Clock& clock, Background* remover = nullptr);
  // Removes what a killed shim left half done, and finds what is installed.
  void load();

  // What is wrong with a release's record or with all of them, as found by load(): told, not fatal.
  const std::vector<std::string>& problems() const { return problems_; }

  // Writes the records that somebody has removed again. True: there were some.
  bool restoreRecords();

  // kRefused: this version is installed with other content, or the list of files is hostile.
  // kNoSpace: it would not fit.
  [[nodiscard]] Result<std::unique_ptr<Incoming>> push(const protocol::PushRequest& request);

  // The release with this version and digest, whichever service has it; else null.
  std::shared_ptr<const ReleaseManifest> findInAnyService(const std::string& version,
                                                          const std::string& digest) const;
  // Another service's release of this image, if the service could share it; else null.
  std::shared_ptr<const ReleaseManifest> findTwin(const std::string& service,
                                                  const std::string& version,
                                                  const std::string& digest) const;
  // Installs `twin` for `service` too, in the same directory.
  [[nodiscard]] Result<void> installTwin(const ReleaseManifest& twin, const std::string& service);
  // Removes an image's tree of stand-ins. The next start builds it again.
  [[nodiscard]] Result<void> removeStandIns(const ReleaseManifest& image);

  // Keeps the texts of signatures beside an installed release; those that are there stay, of more
  // than kMostSignatures the newest. kNotFound without the release; kRefused for one that is too
  // long.
  [[nodiscard]] Result<void> keepSignatures(const protocol::SignaturesRequest& request);
  // What was kept, oldest first; a damaged file counts as none. Not judged here: whoever fetches
  // them does.
  std::vector<std::string> signatures(const std::string& service, const std::string& version) const;

  // Takes an installed release off the host. Whether something needs it is the caller's matter.
  [[nodiscard]] Result<void> remove(const std::string& service, const std::string& version);

  const ReleaseManifest* find(const std::string& service, const std::string& version) const;
  // The same for one who keeps it over turns of the loop.
  std::shared_ptr<const ReleaseManifest> share(const std::string& service,
                                               const std::string& version) const;
  std::vector<const ReleaseManifest*> releases(const std::string& service) const;
  std::string dirOf(const ReleaseManifest& manifest) const;
  // The file that says that it is installed.
  std::string recordPath(const std::string& service, const std::string& version) const;
  std::optional<WallTime> installedAt(const ReleaseManifest& release) const;
  InodeCache& cache() { return cache_; }

 private:
  friend class Incoming;
  using Key = std::pair<std::string, std::string>;

  // The service's newest release that has a fingerprint; else null.
  std::shared_ptr<const ReleaseManifest> findIntactRelease(const std::string& service) const;
  bool hasSameInodes(const ReleaseManifest& one, const ReleaseManifest& other) const;
  // Lists a release that is in place.
  void add(ReleaseManifest manifest);
  [[nodiscard]] Result<void> loadRecords();
  [[nodiscard]] Result<void> loadRecord(const std::string& name);
  [[nodiscard]] Result<void> writeRecord(const ReleaseManifest& manifest) const;
  [[nodiscard]] Result<bool> alreadyThere(const ReleaseManifest& manifest);
  [[nodiscard]] Result<void> adoptUnrecorded(const ReleaseManifest& manifest);
  [[nodiscard]] Result<void> removeFiles(const ReleaseManifest& release, const std::string& dir);
  [[nodiscard]] Result<std::string> setAside(const ReleaseManifest& release);
  [[nodiscard]] Result<void> discard(const ReleaseManifest& release, const std::string& aside);
  [[nodiscard]] Result<bool> install(const ReleaseManifest& manifest, const std::string& from,
                                     const ReleaseManifest* altered);

  std::string root_;
  const Clock& clock_;
  InodeCache cache_;
  Background* remover_;
  std::map<Key, std::shared_ptr<const ReleaseManifest>> releases_;
  std::vector<std::string> problems_;
};

}  // namespace cctl::shim
