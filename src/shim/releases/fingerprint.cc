#include "shim/releases/fingerprint.h"

#include <array>
#include <functional>

namespace cctl::shim {

uint64_t fingerprintOf(std::string_view path, const struct stat& info) {
  const std::hash<std::string_view> hash;
  const std::array<int64_t, 8> fields = {static_cast<int64_t>(hash(path)),
                                         static_cast<int64_t>(info.st_dev),
                                         static_cast<int64_t>(info.st_ino),
                                         info.st_size,
                                         info.st_mtim.tv_sec,
                                         info.st_mtim.tv_nsec,
                                         info.st_ctim.tv_sec,
                                         info.st_ctim.tv_nsec};
  return hash({reinterpret_cast<const char*>(fields.data()), sizeof fields});
}

}  // namespace cctl::shim
