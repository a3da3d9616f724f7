#include "protocol/staging.h"

#include "protocol/define.h"

namespace cctl::protocol {

CCTL_DESCRIBE(HostFactsRequest) { v("names", m.names); }
CCTL_DESCRIBE(HostFactsReply) {
  v("machine", m.machine), v.maybe("glibc", m.glibc), v("found", m.found);
}
CCTL_DESCRIBE(OfferRequest) {
  v("service", m.service), v("version", m.version), v.maybe("digest", m.digest);
  v.maybe("spec_digest", m.spec_digest), v.maybe("signatures", m.signatures);
  v.maybe("fact_names", m.fact_names), v.maybe("verify", m.verify);
  v.maybe("own_copy", m.needs_own_copy);
}
CCTL_DESCRIBE(OtherVersion) { v("version", m.version), v("digest", m.digest); }
CCTL_DESCRIBE(OfferReply) {
  v("has_release", m.has_release), v("has_spec", m.has_spec), v("has_signatures", m.has_signatures);
  v.maybe("facts", m.facts), v("others", m.others), v.maybe("held_by", m.held_by);
}
CCTL_DESCRIBE(StagedDeploy) {
  v("service", m.service), v("version", m.version), v.maybe("digest", m.digest);
  v("spec_digest", m.spec_digest);
}
CCTL_DESCRIBE(UnstagedRequest) { v("deploys", m.deploys); }
CCTL_DESCRIBE(UnstagedReply) { v("services", m.services); }
CCTL_DESCRIBE(ReleaseRemoveRequest) {
  v("service", m.service), v("version", m.version), v("digest", m.digest), v("caller", m.caller);
}
CCTL_DESCRIBE(LinkTestRequest) {}
CCTL_DESCRIBE(LinkTestReply) { v("bytes", m.bytes), v("micros", m.micros); }
CCTL_DESCRIBE(PackPutRequest) {
  v("service", m.service), v("id", m.id), v("size", m.size), v.maybe("keep", m.keep);
  v.maybe("sha256", m.sha256);
}
CCTL_DESCRIBE(PackReadRequest) { v("service", m.service), v("id", m.id); }
CCTL_DESCRIBE(PackOffset) { v("offset", m.offset); }

CCTL_DEFINE_REQUEST(HostFactsRequest, "host-facts", kNone)
CCTL_DEFINE_REQUEST(OfferRequest, "offer", kNone)
CCTL_DEFINE_REQUEST(UnstagedRequest, "unstaged", kNone)
CCTL_DEFINE_REQUEST(ReleaseRemoveRequest, "release-remove", kNewWork)
CCTL_DEFINE_REQUEST(LinkTestRequest, "link-test", kNone)
CCTL_DEFINE_REQUEST(PackPutRequest, "pack-put", kNewWork)
CCTL_DEFINE_REQUEST(PackReadRequest, "pack-read", kNone)
CCTL_DEFINE_REPLY(HostFactsReply)
CCTL_DEFINE_REPLY(OfferReply)
CCTL_DEFINE_REPLY(UnstagedReply)
CCTL_DEFINE_REPLY(LinkTestReply)
CCTL_DEFINE_REPLY(PackOffset)

}  // namespace cctl::protocol
