#include "protocol/spare_specs.h"

#include "protocol/define.h"

namespace cctl::protocol {

CCTL_DESCRIBE(SpareSpec) { v("service", m.service), v("digest", m.digest); }
CCTL_DESCRIBE(SpareSpecsRequest) {}
CCTL_DESCRIBE(SpareSpecsReply) { v("specs", m.specs); }
CCTL_DESCRIBE(SpecRemoveRequest) { v("spec", m.spec); }

CCTL_DEFINE_REQUEST(SpareSpecsRequest, "spare-specs", kNone)
CCTL_DEFINE_REQUEST(SpecRemoveRequest, "spec-remove", kNewWork)
CCTL_DEFINE_REPLY(SpareSpecsReply)

}  // namespace cctl::protocol
