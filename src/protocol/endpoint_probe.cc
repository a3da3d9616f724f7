#include "protocol/endpoint_probe.h"

#include <array>

#include "protocol/define.h"

namespace cctl::protocol {

static auto enumNames(EndpointCheck /*type*/) {
  using Name = std::pair<EndpointCheck, std::string_view>;
  return std::array{Name{EndpointCheck::kTcp, "tcp"}, Name{EndpointCheck::kHttp, "http"},
                    Name{EndpointCheck::kGrpc, "grpc"}};
}

static auto enumNames(EndpointResult /*type*/) {
  using Name = std::pair<EndpointResult, std::string_view>;
  return std::array{Name{EndpointResult::kPassed, "passed"},
                    Name{EndpointResult::kFailed, "failed"},
                    Name{EndpointResult::kNoAnswer, "no-answer"},
                    Name{EndpointResult::kNoConnection, "no-connection"}};
}

CCTL_DESCRIBE(EndpointProbeRequest) {
  v("address", m.address), v("port", m.port), v("check", m.check), v("timeout", m.timeout);
  v.maybe("path", m.path), v.maybe("host", m.host), v.maybe("statuses", m.statuses);
}
CCTL_DESCRIBE(EndpointProbeReply) { v("result", m.result); }

CCTL_DEFINE_REQUEST(EndpointProbeRequest, "probe-endpoint", kNone)
CCTL_DEFINE_REPLY(EndpointProbeReply)

}  // namespace cctl::protocol
