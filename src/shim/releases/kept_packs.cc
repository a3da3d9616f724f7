#include "shim/releases/kept_packs.h"

#include <fcntl.h>

#include <utility>

#include "base/file.h"

namespace cctl::shim {

void KeptPacks::keep(const protocol::PackPutRequest& pack, Fd file) {
  Kept& kept = by_service_[pack.service];
  kept.id = pack.id;
  kept.file = std::move(file);
  expireLater(kept);
}

Result<Fd> KeptPacks::open(const protocol::PackReadRequest& pack) {
  const auto found = by_service_.find(pack.service);
  if (found == by_service_.end() || found->second.id != pack.id || !found->second.file)
    return fail(Code::kNotFound, "the upload of {} is no longer kept", pack.service);
  expireLater(found->second);
  return openFile(fmt::format("/proc/self/fd/{}", found->second.file.get()), O_RDONLY);
}

void KeptPacks::expireLater(Kept& kept) {
  constexpr Millis kPackIsKept{120'000};
  kept.expiry = loop_.after(kPackIsKept, [&kept] { kept.file.reset(); });
}

}  // namespace cctl::shim
