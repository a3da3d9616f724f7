#include "protocol/recheck.h"

#include "protocol/define.h"

namespace cctl::protocol {

CCTL_DESCRIBE(RecheckRequest) { v("instance", m.instance), v("generation", m.generation); }
CCTL_DESCRIBE(RecheckReply) { v("passes", m.passes), v("answer", m.answer); }

CCTL_DEFINE_REQUEST(RecheckRequest, "recheck", kNone)
CCTL_DEFINE_REPLY(RecheckReply)

}  // namespace cctl::protocol
