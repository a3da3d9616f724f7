#include "protocol/host_room.h"

#include "protocol/define.h"

namespace cctl::protocol {

CCTL_DESCRIBE(ImageShareRequest) {
  v("service", m.service), v("version", m.version), v("digest", m.digest), v.maybe("by", m.by);
  v("processes", m.processes);
}
CCTL_DESCRIBE(ImagePinRequest) {
  v("service", m.service), v("pinned", m.pinned), v.maybe("next_version", m.next_version);
}
CCTL_DESCRIBE(SpecsTrimRequest) {
  v("service", m.service), v("keep", m.keep), v("keep_newest", m.keep_newest);
  v("caller", m.caller);
}

CCTL_DEFINE_REQUEST(ImageShareRequest, "image-share", kNewWork)
CCTL_DEFINE_REQUEST(ImagePinRequest, "image-pin", kNewWork)
CCTL_DEFINE_REQUEST(SpecsTrimRequest, "specs-trim", kNewWork)

}  // namespace cctl::protocol
