#include "protocol/pre_stop.h"

#include "protocol/define.h"

namespace cctl::protocol {

CCTL_DESCRIBE(PreStopRequest) {
  v("instance", m.instance), v("generation", m.generation), v("caller", m.caller);
}

CCTL_DEFINE_REQUEST(PreStopRequest, "pre_stop", kChange)

}  // namespace cctl::protocol
