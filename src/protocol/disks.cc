#include "protocol/disks.h"

#include "protocol/define.h"

namespace cctl::protocol {

CCTL_DESCRIBE(DiskRoomRequest) { v.maybe("path", m.path); }
CCTL_DESCRIBE(RoomUse) {
  v("what", m.what), v("bytes", m.bytes), v("files", m.files), v.maybe("partial", m.partial);
}
CCTL_DESCRIBE(DiskRoom) { v("uses", m.uses); }

CCTL_DEFINE_REQUEST(DiskRoomRequest, "disk-room", kNone)
CCTL_DEFINE_REPLY(DiskRoom)

}  // namespace cctl::protocol
