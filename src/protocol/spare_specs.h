// The requests that find and remove the specs of services that a host does not run.
#pragma once

#include <string>
#include <vector>

#include "protocol/declare.h"

namespace cctl::protocol {

struct SpareSpec {
  std::string service{};
  std::string digest{};
};

// Lists only those with `secrets` or `vars`, because no other can have a hidden variable.
struct SpareSpecsRequest {};
struct SpareSpecsReply {
  std::vector<SpareSpec> specs{};
};

// kRefused if the host has an instance of the service. The reply is Empty.
struct SpecRemoveRequest {
  SpareSpec spec{};
};

CCTL_DECLARE_REQUEST(SpareSpecsRequest);
CCTL_DECLARE_REQUEST(SpecRemoveRequest);
CCTL_DECLARE_REPLY(SpareSpecsReply);

}  // namespace cctl::protocol
