// Decodes the header blocks of one HTTP/2 response (RFC 7541), as far as a gRPC probe needs. Pure.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace cctl::shim {

// Long texts are cut, and a compressed text ends at its first byte that is not printable ASCII.
struct HpackField {
  std::string name;  // empty for a name of the static table other than ":status"
  std::string value;
};

class HpackDecoder {
 public:
  // nullopt if the block is malformed, or has an absurd number of fields.
  std::optional<std::vector<HpackField>> decode(std::string_view block);

 private:
  std::optional<HpackField> fieldAt(size_t index) const;
  std::optional<HpackField> takeLiteral(std::string_view& block, int index_bits) const;

  // The dynamic table, oldest first. Nothing is evicted, because indexes count from the newest.
  std::vector<HpackField> table_;
  size_t decoded_ = 0;  // fields
};

}  // namespace cctl::shim
