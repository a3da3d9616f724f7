#include "protocol/end_stop.h"

#include "protocol/define.h"

namespace cctl::protocol {

CCTL_DESCRIBE(EndStopRequest) { v("instance", m.instance), v("caller", m.caller); }
CCTL_DESCRIBE(EndStopReply) { v("was_stopping", m.was_stopping); }

CCTL_DEFINE_REQUEST(EndStopRequest, "end_stop", kChange)
CCTL_DEFINE_REPLY(EndStopReply)

}  // namespace cctl::protocol
