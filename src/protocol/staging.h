// The requests that prepare a push: facts about the host, its releases, and the speed of the link.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "protocol/declare.h"
#include "protocol/messages.h"

namespace cctl::protocol {

// Each name is one question:
//   libz.so.1    the loader finds this library     machine:M   libraries are for programs for M
//   /bin/sh      this file is executable           path:/srv   this path exists
//   user:U       this user name or id exists
//   defines:L:V  library L defines version V       lacks:L:V   L exists, and does not define V
struct HostFactsRequest {
  std::vector<std::string> names{};
};
struct HostFactsReply {
  std::string machine{};             // as `uname -m` prints it
  std::string glibc{};               // "2.36"; empty: another libc, or unknown
  std::vector<std::string> found{};  // the names whose answer is yes
  bool operator==(const HostFactsReply&) const = default;
};

// Asks which parts of a deploy the host already has. Empty items are heartbeats.
struct OfferRequest {
  std::string service{};
  std::string version{};
  std::string digest{};                   // empty: the service has no release
  std::string spec_digest{};              // empty: no spec is offered
  std::vector<std::string> signatures{};  // the SHA-256 of each text
  std::vector<std::string> fact_names{};  // as in HostFactsRequest
  bool verify = false;                    // a release whose files were modified counts as missing
  bool needs_own_copy = false;            // so does one that was pushed with `share`
};
struct OtherVersion {
  std::string version{};
  std::string digest{};
};
struct OfferReply {
  bool has_release = false;
  bool has_spec = false;
  bool has_signatures = false;
  // Omitted if the host has both release and spec, because it passed the check when it got them.
  std::optional<HostFactsReply> facts{};
  std::vector<OtherVersion> others{};  // possible bases for patches, if the release is missing
  // If the release is missing: a service that has it under the same version, as another process of
  // the application does. A push then needs neither the files nor their list.
  std::string held_by{};
};

// Asks which of many deploys the host lacks the release or the spec of. It verifies no files.
struct StagedDeploy {
  std::string service{};
  std::string version{};
  std::string digest{};  // empty: the service has no release
  std::string spec_digest{};
};
struct UnstagedRequest {
  std::vector<StagedDeploy> deploys{};
};
struct UnstagedReply {
  std::vector<std::string> services{};
};

// Removes one release if it has this digest. kRefused if the host needs it. The reply is Empty.
struct ReleaseRemoveRequest {
  std::string service{};
  std::string version{};
  std::string digest{};
  Caller caller{};
};

// The shim sends an empty item. The client answers with any data frames and an end frame.
struct LinkTestRequest {};
struct LinkTestReply {
  uint64_t bytes = 0;   // after the first frame
  uint64_t micros = 0;  // from the first frame to the end
};

// Uploads a pack (pack.h). The shim sends one PackOffset item, and the client answers with the rest
// of the pack in data frames and an end frame. The reply is Empty. A push whose data ends without
// any bytes then reads its files from the pack. A host keeps one pack per service.
struct PackPutRequest {
  std::string service{};
  std::string id{};  // 64 hex digits; equal ids mean equal bytes
  uint64_t size = 0;
  bool keep = false;  // for a PackReadRequest in the next minutes, also once it is installed
  // Of the whole pack. The shim checks it if it had a part already, which may be from a chain.
  std::string sha256{};
};
struct PackOffset {
  uint64_t offset = 0;  // bytes that an interrupted upload has delivered
};

// Sends a kept pack in data frames. The reply is Empty, or kNotFound.
struct PackReadRequest {
  std::string service{};
  std::string id{};
};

CCTL_DECLARE_REQUEST(HostFactsRequest);
CCTL_DECLARE_REQUEST(OfferRequest);
CCTL_DECLARE_REQUEST(UnstagedRequest);
CCTL_DECLARE_REQUEST(ReleaseRemoveRequest);
CCTL_DECLARE_REQUEST(LinkTestRequest);
CCTL_DECLARE_REQUEST(PackPutRequest);
CCTL_DECLARE_REQUEST(PackReadRequest);
CCTL_DECLARE_REPLY(HostFactsReply);
CCTL_DECLARE_REPLY(OfferReply);
CCTL_DECLARE_REPLY(UnstagedReply);
CCTL_DECLARE_REPLY(LinkTestReply);
CCTL_DECLARE_REPLY(PackOffset);

}  // namespace cctl::protocol
