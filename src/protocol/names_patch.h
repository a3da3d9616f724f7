// Sends a service's endpoints as the difference from the list that a host already has
// (PROTOCOL.md, "Registry and endpoints").
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "protocol/declare.h"
#include "protocol/names.h"

namespace cctl::protocol {

struct PatchedService {
  std::string service;
  uint64_t revision = 0;
  std::string checksum;              // of the resulting list: listChecksum()
  std::vector<std::string> patches;  // applied in order
};
struct NamesPatchRequest {
  std::vector<PatchedService> services;
};
struct NamesPatchReply {
  std::vector<std::string> mismatched;  // unchanged on this host; they need the whole list
};

CCTL_DECLARE_REQUEST(NamesPatchRequest);
CCTL_DECLARE_REPLY(NamesPatchReply);

std::string listChecksum(std::string_view list);

// Builds a patch from consecutive pieces of the old and the new text. A patch has one line
// "KEEP DROP TEXT" per edit: copy KEEP bytes, skip DROP bytes, insert TEXT. The rest is copied.
class PatchWriter {
 public:
  // Either piece may be empty. `after` must not contain a line break.
  void replace(std::string_view before, std::string_view after);
  const std::string& patch() const { return patch_; }

 private:
  std::string patch_;
  size_t kept_ = 0;  // bytes since the last edit
};

// The push that the patches stand for, on a host that has `list` at `revision`. nullopt if they are
// malformed or were made for another list.
std::optional<NamedService> applyPatches(const PatchedService& patched, uint64_t revision,
                                         std::string_view list);

}  // namespace cctl::protocol
