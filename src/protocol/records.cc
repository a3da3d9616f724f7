#include "protocol/records.h"

#include "protocol/define.h"

namespace cctl::protocol {

CCTL_DESCRIBE(SeriesRequest) {
  v("kind", m.key.kind), v.maybe("service", m.key.service), v.maybe("subject", m.key.subject);
  v("since", m.since);
}
CCTL_DESCRIBE(SeriesPoint) { v("at", m.at), v("values", m.values); }
CCTL_DESCRIBE(SeriesReply) { v("points", m.points); }
CCTL_DESCRIBE(ServiceUse) {
  v("service", m.service), v("kind", m.kind), v("client", m.client), v("count", m.count);
  v("last", m.last);
}
CCTL_DESCRIBE(TimeSpan) { v("from", m.from), v("to", m.to); }
CCTL_DESCRIBE(UsesRequest) { v("service", m.service), v("since", m.since); }
CCTL_DESCRIBE(UsesReply) { v("uses", m.uses), v("recorded", m.recorded); }
CCTL_DESCRIBE(LogListRequest) { v.maybe("service", m.service); }
CCTL_DESCRIBE(KeptLog) {
  v("instance", m.instance), v("written", m.written), v.maybe("can_mask", m.can_mask);
}
static bool operator==(const Stay& a, const Stay& b) {
  return a.instance == b.instance && a.until == b.until;
}
CCTL_DESCRIBE(Stay) { v("instance", m.instance), v("until", m.until); }
CCTL_DESCRIBE(LogListReply) { v("logs", m.logs), v.maybe("stays", m.stays); }
CCTL_DESCRIBE(DailyUse) {
  v("service", m.service), v("kind", m.kind), v("client", m.client), v("hours", m.hours);
  v("last", m.last);
}
CCTL_DESCRIBE(UsesOfDay) { v("uses", m.uses), v("recorded", m.recorded); }

CCTL_DEFINE_REQUEST(SeriesRequest, "series", kNone)
CCTL_DEFINE_REQUEST(UsesRequest, "uses", kNone)
CCTL_DEFINE_REQUEST(LogListRequest, "log-list", kNone)
CCTL_DEFINE_REPLY(SeriesReply)
CCTL_DEFINE_REPLY(UsesReply)
CCTL_DEFINE_REPLY(LogListReply)

std::vector<double> seriesValues(const HostUsage& usage, int cpus) {
  return {usage.sample.cpu * cpus, static_cast<double>(usage.sample.memory_used),
          static_cast<double>(usage.sample.disk_used), static_cast<double>(usage.net_received_rate),
          static_cast<double>(usage.net_sent_rate)};
}

std::vector<double> seriesValues(const UsagePoint& usage) {
  return {usage.cpu, static_cast<double>(usage.memory), static_cast<double>(usage.read_rate),
          static_cast<double>(usage.write_rate)};
}

std::vector<double> seriesValues(const Traffic& rate) {
  return {rate.requests, rate.errors, rate.answers, rate.seconds};
}

std::string encodeUsesOfDay(const UsesOfDay& day) { return encodeFields(day); }
Result<UsesOfDay> decodeUsesOfDay(const Json& json) { return decodeFields<UsesOfDay>(json); }

}  // namespace cctl::protocol
