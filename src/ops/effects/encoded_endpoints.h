// A service's endpoints as they are sent to hosts: whole, or as a patch against an earlier list.
#pragma once

#include "model/core/endpoint.h"
#include "protocol/names_patch.h"

namespace cctl::ops {

class EncodedEndpoints {
 public:
  EncodedEndpoints(const ServiceName& service, const ServiceEndpoints& endpoints);

  const protocol::NamedService& whole() const { return whole_; }
  // The patch that turns the list of `before` into this one.
  std::string patchFrom(const EncodedEndpoints& before) const;
  // The message that updates a host by `patches`, which must lead to this list.
  protocol::PatchedService patched(std::vector<std::string> patches) const;
  // Whether patches of this size save enough to risk a second round trip after a mismatch.
  bool isWorthPatching(size_t patch_bytes) const;

 private:
  // An endpoint with the bracket or comma before it. The last piece closes the list.
  struct Piece {
    int index = 0;  // of the instance
    uint32_t end = 0;
  };
  std::string_view textOf(size_t piece) const;

  protocol::NamedService whole_;
  std::vector<Piece> pieces_;
  std::string checksum_;
};

}  // namespace cctl::ops
