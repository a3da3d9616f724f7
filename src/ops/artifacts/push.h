// Sends the files of a release to hosts, in the form that suits each link.
#pragma once

#include <functional>
#include <memory>
#include <optional>

#include "model/core/release_info.h"
#include "ops/artifacts/host_check.h"
#include "ops/core/operation.h"
#include "protocol/releases.h"
#include "protocol/watch.h"

namespace cctl::release {
class ReleaseStore;
}

namespace cctl::ops {

// A release of the local store: what it is, and its files.
struct ReleaseSource {
  ReleaseInfo info;
  std::function<Result<Fd>(const FileEntry&)> open;
  std::vector<std::string> signers{};     // who signed it off, as allowed_signers names them
  std::vector<std::string> signatures{};  // texts of those that are over exactly this
  std::shared_ptr<const release::ReleaseStore> store{};  // null: its files are sent uncompressed
  // Set if the store has it under another name than the hosts: that of the application.
  std::shared_ptr<const ReleaseInfo> stored{};
  // A host that this command has found it on, and under which name. All of its processes share
  // this.
  struct Holder {
    HostName host;
    ServiceName service;
    uint64_t sent = UINT64_MAX;                // by the upload to it, if there was one
    std::optional<protocol::KeptPack> pack{};  // of that upload
  };
  std::shared_ptr<Holder> holder = std::make_shared<Holder>();
  // Set if the files are only on hosts. `open` then gives only an image's config and table.
  struct OnHosts {
    std::function<Result<ReleaseSource>(Operation&)> download;
    std::optional<GitCommit> source_commit{};
    bool knows_programs = false;  // otherwise `info` lacks `elf` and `scripts`
  };
  std::shared_ptr<const OnHosts> on_hosts{};
  // The registry's answer to these bytes under this version; see recordRelease(). Copies share it.
  enum class Verdict { kNone, kRefused, kRecorded };
  std::shared_ptr<Verdict> verdict = std::make_shared<Verdict>();

  const ReleaseInfo& asStored() const { return stored ? *stored : info; }
  ReleaseSource forService(const ServiceName& process) const;
  // It stands in for the release of a service with `release: none`.
  bool isNone() const { return open && info.files.empty(); }
};

// The refusal of a stored release that has this problem.
Error alteredInStore(const release::ReleaseStore& store, const ReleaseInfo& release,
                     const std::string& problem);

enum class Encoding { kRaw, kCompressed, kPatch };

struct PushOutcome {
  bool installed = false;  // false: it was there already
  uint64_t sent = 0;       // bytes
  uint64_t resumed = 0;    // bytes that an interrupted push had delivered
  Encoding encoding = Encoding::kRaw;
  std::optional<protocol::KeptPack> kept{};
  uint64_t passed = 0;  // bytes that came from another host of a chain
};

// Whether the leader is to pass an upload on to other hosts. Unless it is kNo, the host keeps its
// pack. With kLikely, the files become a pack also on a fast link.
enum class Relay { kNo, kPossible, kLikely };

class PackCache;
struct ChainedPush;
struct RelayedPack;

// Pushes one release to `hosts` hosts, on a thread each.
class Pusher {
 public:
  // The references must outlive it. `share` is as in PushRequest.
  Pusher(const Operation& operation, const ReleaseSource& release, size_t hosts, bool share);
  ~Pusher();

  // Sends the files that the host lacks. `offer` is null for a shim that does not know offers.
  // kRefused when other content stands there under this version, kNoSpace when its disk is full;
  // nothing half-written is visible then.
  [[nodiscard]] Result<PushOutcome> push(HostConnection& host, const protocol::OfferReply* offer,
                                         Relay relay = Relay::kNo,
                                         const ChainedPush* chained = nullptr) const;
  // What a host with this offer lacks. Hosts with the same base usually need the same pack.
  struct Lack {
    std::string base_version{};  // empty: it has no old version
    uint64_t most_bytes = 0;
  };
  Lack estimateLack(const protocol::OfferReply& offer) const;
  // The same with a pack that was made for another host. It opens no file of the release, and fails
  // if the pack does not fit.
  [[nodiscard]] Result<PushOutcome> pushRelayed(HostConnection& host,
                                                const protocol::OfferReply& offer,
                                                const RelayedPack& relayed) const;

 private:
  class Attempt;
  // False if the host needs the files.
  [[nodiscard]] Result<bool> shareInstalledImage(HostConnection& host) const;

  const Operation& operation_;
  const ReleaseSource& release_;
  size_t hosts_;
  size_t at_once_;
  bool share_;
  std::unique_ptr<PackCache> packs_;
};

// The files of a release on a host. The list of a large release takes a second request.
[[nodiscard]] Result<protocol::ReleaseContents> showRelease(HostConnection& host,
                                                            const ServiceName& service,
                                                            const Version& version,
                                                            const CancelToken* cancel);

}  // namespace cctl::ops
