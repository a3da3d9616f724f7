// The pack in which one host has got a release. The leader passes it on to the hosts that need the
// same files, so it neither fetches the release nor compresses it again.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "ops/artifacts/pack_cache.h"
#include "protocol/staging.h"

namespace cctl::ops {

struct RelayedPack {
  ReleaseInfo release;   // without `elf` and `scripts`
  std::string programs;  // as in PushRequest
  std::optional<BaseVersion> base{};
  Pack pack{};

  // Whether a host with this offer can make exactly the `needed` files from the pack.
  bool fits(const protocol::OfferReply& offer, const std::vector<uint32_t>& needed) const;
};

}  // namespace cctl::ops
