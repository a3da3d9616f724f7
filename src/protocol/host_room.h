// The requests that keep deploys from filling a host.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "protocol/declare.h"

namespace cctl::protocol {

// Installs an image as a link to the copy that another service has. kNotFound if the host has no
// intact copy, or cannot share it; the client then pushes. Empty items are heartbeats, and the
// reply is Empty.
struct ImageShareRequest {
  std::string service{};
  std::string version{};
  std::string digest{};
  std::string by{};                      // who, for the journal
  std::vector<std::string> processes{};  // of its application; no other service is a source
};

// Keeps the trees of the images that a service runs now, also after their containers have ended.
// The pin lasts until the next request, or for an hour. The reply is Empty.
struct ImagePinRequest {
  std::string service{};
  bool pinned = false;
  // If set, this version's tree is also built, verified and pinned. Empty items are heartbeats.
  std::string next_version{};
};

// Removes a service's old specs with their secrets. The specs of the host's generations stay. The
// reply is Empty.
struct SpecsTrimRequest {
  std::string service{};
  std::vector<std::string> keep{};  // digests
  uint64_t keep_newest = 0;         // a deploy that waits for the lock has sent its spec already
  Caller caller{};
};

CCTL_DECLARE_REQUEST(ImageShareRequest);
CCTL_DECLARE_REQUEST(ImagePinRequest);
CCTL_DECLARE_REQUEST(SpecsTrimRequest);

}  // namespace cctl::protocol
