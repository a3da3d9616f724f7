// The packs of one release. Each is computed once and then kept in the release store.
#pragma once

#include <map>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include "base/cancel.h"
#include "ops/artifacts/pack_writer.h"
#include "protocol/staging.h"
#include "release/release_store.h"

namespace cctl::ops {

struct Pack {
  Fd file;
  std::string path;
  uint64_t size = 0;
  std::string id;  // for protocol::PackPutRequest
  std::string sha256;
};

// Another version of the service, compared with a release.
struct BaseVersion {
  ReleaseInfo patchable;               // with only the files that can be the bases of patches
  std::vector<uint32_t> changed{};     // the release's files that it lacks or has otherwise
  std::vector<std::string> removed{};  // the paths that only it has
};

BaseVersion compareWithBase(const ReleaseInfo& release, const ReleaseInfo& old);

// Pack::id of the files at the `needed` indices, as patches of `base` unless that is null.
std::string packId(const ReleaseInfo& release, const ReleaseInfo* base,
                   const std::vector<uint32_t>& needed, uint64_t size);

// Thread-safe.
class PackCache {
 public:
  // Both must outlive it.
  PackCache(const release::ReleaseStore& store, const ReleaseInfo& release)
      : store_(store), release_(release) {}

  // Of the versions that both a host and the store have, the one that was added closest in time to
  // this release. Null if there is none.
  const BaseVersion* nearestBase(const std::vector<protocol::OtherVersion>& on_host);
  // The same, but null if it has no base for any of the `needed` files.
  const ReleaseInfo* chooseBase(const std::vector<protocol::OtherVersion>& on_host,
                                const std::vector<uint32_t>& needed);

  // The pack of the files at the `needed` indices. The process computes one pack at a time.
  // A small pack that exists already also serves for PackEffort::kFast.
  [[nodiscard]] Result<Pack> get(const std::vector<uint32_t>& needed, const ReleaseInfo* base,
                                 PackEffort effort, const CancelToken* cancel);
  // Whether that small pack exists, so that no test of the link could change the choice.
  bool hasSmall(const std::vector<uint32_t>& needed, const ReleaseInfo* base) const;

 private:
  std::string smallPath(const std::vector<uint32_t>& needed, const ReleaseInfo* base) const;
  const std::optional<BaseVersion>& loadBase(const std::string& version);
  [[nodiscard]] Result<void> compute(const std::string& path, const std::vector<uint32_t>& needed,
                                     const ReleaseInfo* base, PackEffort effort,
                                     const CancelToken* cancel) const;

  const release::ReleaseStore& store_;
  const ReleaseInfo& release_;
  std::mutex mutex_;
  // By version. nullopt: not in the store.
  std::map<std::string, std::optional<BaseVersion>> bases_;
  std::map<std::string, std::string> digests_;  // of packs, by path and stamp; see get()
};

}  // namespace cctl::ops
