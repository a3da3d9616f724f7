#include "ops/artifacts/relayed_pack.h"

#include <algorithm>

namespace cctl::ops {

bool RelayedPack::fits(const protocol::OfferReply& offer,
                       const std::vector<uint32_t>& needed) const {
  const auto is_base = [&](const protocol::OtherVersion& other) {
    return base && other.digest == base->patchable.digest;
  };
  return pack.id == packId(release, nullptr, needed, pack.size) ||
         (std::ranges::any_of(offer.others, is_base) &&
          pack.id == packId(release, &base->patchable, needed, pack.size));
}

}  // namespace cctl::ops
