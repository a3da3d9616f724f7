#include "protocol/watch.h"

#include <array>

#include "protocol/define.h"
#include "protocol/disk_fields.h"
#include "protocol/host_fault_fields.h"

namespace cctl::protocol {

static auto enumNames(WitnessResult) {
  using R = WitnessResult;
  using Name = std::pair<R, std::string_view>;
  return std::array{Name{R::kBanner, "banner"}, Name{R::kRefused, "refused"},
                    Name{R::kSilent, "silent"}};
}

CCTL_DESCRIBE(PingRequest) {}
CCTL_DESCRIBE(GenerationRef) {
  v("service", m.service), v("index", m.index), v("generation", m.generation);
}
CCTL_DESCRIBE(HostSample) {
  v("cpu", m.cpu), v("memory_used", m.memory_used), v("memory_total", m.memory_total);
  v("disk_used", m.disk_used), v("disk_total", m.disk_total), v.maybe("disks", m.disks);
  v.maybe("faults", m.faults);
}
CCTL_DESCRIBE(KeptPack) {
  v("id", m.id), v("size", m.size), v.maybe("base_version", m.base_version);
}
CCTL_DESCRIBE(ReleaseCopy) {
  v("id", m.id), v("service", m.service), v("version", m.version), v("digest", m.digest);
  v("from_host", m.from_host), v("from_service", m.from_service), v("hosts", m.hosts);
  v.maybe("share", m.share), v.maybe("pack", m.pack);
}
CCTL_DESCRIBE(CopyProgress) {
  v("installed", m.installed), v("sent", m.sent), v("ended", m.has_ended),
      v.maybe("problem", m.problem);
}
CCTL_DESCRIBE(LeaderQuestion) {
  v("id", m.id), v("cluster_digest", m.cluster_digest), v.maybe("services", m.services);
  v.maybe("revisions", m.revisions), v.maybe("checks_settings", m.checks_settings);
  v.maybe("copy", m.copy), v.maybe("asks_sizes", m.asks_sizes);
}
CCTL_DESCRIBE(SizeReport) {
  v("host", m.host), v("memory_total", m.memory_total), v("cpus", m.cpus);
  v("disk_total", m.disk_total), v("disk_free", m.disk_free);
}
CCTL_DESCRIBE(LeaderAnswer) {
  v.maybe("declined", m.declined), v.maybe("revisions", m.revisions), v.maybe("lacking", m.lacking);
  v.maybe("failed_views", m.failed_views), v.maybe("outdated", m.outdated);
  v.maybe("involved", m.involved), v.maybe("copy", m.copy), v.maybe("sizes", m.sizes);
}
CCTL_DESCRIBE(AnswerRequest) { v("id", m.id), v("answer", m.answer); }
CCTL_DESCRIBE(WatchRequest) {}
CCTL_DESCRIBE(WatchItem) {
  v("boot_id", m.boot_id), v("seq", m.seq), v.maybe("complete", m.complete);
  v("instances", m.instances), v.maybe("removed", m.removed), v.maybe("names", m.names);
  v("events", m.events), v("journal_seq", m.journal_seq), v.maybe("sample", m.sample);
  v.maybe("questions", m.questions);
}
CCTL_DESCRIBE(WitnessRequest) {
  v("address", m.address), v("port", m.port), v("timeout", m.timeout);
}
CCTL_DESCRIBE(WitnessReply) { v("result", m.result); }
CCTL_DESCRIBE(HostUsage) {
  v("at", m.at), v("sample", m.sample), v("net_received_rate", m.net_received_rate);
  v("net_sent_rate", m.net_sent_rate);
}
CCTL_DESCRIBE(UsagePoint) {
  v("at", m.at), v("cpu", m.cpu), v("memory", m.memory), v.maybe("read_rate", m.read_rate);
  v.maybe("write_rate", m.write_rate);
}
CCTL_DESCRIBE(InstanceUsage) {
  v("instance", m.instance), v("processes", m.processes), v("cpu_total", m.cpu_total);
  v("read_total", m.read_total), v("write_total", m.write_total), v("points", m.points);
}
CCTL_DESCRIBE(UsageRequest) {
  v.maybe("service", m.service), v.maybe("index", m.index), v.maybe("history", m.history);
}
CCTL_DESCRIBE(UsageReply) {
  v("cpus", m.cpus), v("net_received", m.net_received), v("net_sent", m.net_sent);
  v("host", m.host), v("instances", m.instances);
}

CCTL_DEFINE_REQUEST(PingRequest, "ping", kNone)
CCTL_DEFINE_REQUEST(WatchRequest, "watch", kNone)
CCTL_DEFINE_REQUEST(WitnessRequest, "witness", kNone)
CCTL_DEFINE_REQUEST(UsageRequest, "usage", kNone)
CCTL_DEFINE_REQUEST(LeaderQuestion, "ask-leader", kNone)
CCTL_DEFINE_REQUEST(AnswerRequest, "answer", kNone)
CCTL_DEFINE_REPLY(LeaderAnswer)
CCTL_DEFINE_REPLY(WatchItem)
CCTL_DEFINE_REPLY(WitnessReply)
CCTL_DEFINE_REPLY(UsageReply)

}  // namespace cctl::protocol
