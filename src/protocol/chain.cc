#include "protocol/chain.h"

#include <algorithm>

#include "protocol/define.h"

namespace cctl::protocol {

Millis chainReportPeriod(Millis age) { return std::clamp(age / 15, Millis(200), Millis(1'500)); }

CCTL_DESCRIBE(ChainServeRequest) {
  v("service", m.service), v("id", m.id), v("size", m.size), v("sha256", m.sha256);
  v("key", m.key), v("address", m.address), v("pool_low", m.pool_low), v("pool_high", m.pool_high);
  v.maybe("unpacked_size", m.unpacked_size), v.maybe("rate", m.rate), v.maybe("kept", m.is_kept);
}
CCTL_DESCRIBE(ChainReport) {
  v("port", m.port), v("offset", m.offset), v.maybe("hop", m.hop);
  v.maybe("connected", m.is_connected), v.maybe("problem", m.problem), v.maybe("fatal", m.is_fatal);
}
CCTL_DESCRIBE(ChainFetchRequest) {
  v("service", m.service), v("hop", m.hop), v.maybe("address", m.address), v.maybe("port", m.port);
}

CCTL_DEFINE_REQUEST(ChainServeRequest, "chain-serve", kNewWork)
CCTL_DEFINE_REQUEST(ChainFetchRequest, "chain-fetch", kNewWork)
CCTL_DEFINE_REQUEST(ChainReport, "chain-report", kNone)
CCTL_DEFINE_REPLY(ChainReport)

}  // namespace cctl::protocol
