// A witness tries an instance on another host (PROTOCOL.md, "Monitoring").
#pragma once

#include <string>
#include <vector>

#include "protocol/declare.h"

namespace cctl::protocol {

enum class EndpointCheck { kTcp, kHttp, kGrpc };

struct EndpointProbeRequest {
  std::string address{};  // an IP address
  int port = 0;
  EndpointCheck check = EndpointCheck::kTcp;
  std::string path{};           // for gRPC, the service to ask about
  std::string host{};           // the Host header; empty: the default
  std::vector<int> statuses{};  // the accepted ones; empty: the default
  Millis timeout{2'000};
};

enum class EndpointResult {
  kPassed,
  kFailed,        // it answered, or closed the connection, and did not pass
  kNoAnswer,      // the connection was accepted, and nothing came in time
  kNoConnection,  // refused or timed out, which a firewall may cause too
};
struct EndpointProbeReply {
  EndpointResult result = EndpointResult::kNoConnection;
};

CCTL_DECLARE_REQUEST(EndpointProbeRequest);
CCTL_DECLARE_REPLY(EndpointProbeReply);

}  // namespace cctl::protocol
