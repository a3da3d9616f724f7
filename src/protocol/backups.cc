#include "protocol/backups.h"

#include "protocol/backup_fields.h"

namespace cctl::protocol {

CCTL_DESCRIBE(BackupRequest) {
  v("instance", m.instance), v("caller", m.caller), v.maybe("force", m.force);
  v.maybe("if_untried", m.if_untried);
}
CCTL_DESCRIBE(BackupReply) {
  v.maybe("made", m.made), v.maybe("created", m.created), v.maybe("warning", m.warning);
  v.maybe("on_same_disk", m.on_same_disk), v.maybe("stays_down", m.stays_down);
}
CCTL_DESCRIBE(BackupProgress) { v.maybe("stage", m.stage), v.maybe("bytes", m.bytes); }
CCTL_DESCRIBE(SnapshotsRequest) { v("repository", m.repository), v.maybe("id", m.id); }
CCTL_DESCRIBE(SnapshotList) { v("snapshots", m.snapshots), v("epoch", m.epoch); }
CCTL_DESCRIBE(RestoreRequest) {
  v("instance", m.instance), v("generation", m.generation), v("snapshot", m.snapshot);
  v("epoch", m.epoch), v("caller", m.caller);
}
CCTL_DESCRIBE(RestoreReply) { v("set_aside", m.set_aside), v.maybe("killed", m.killed); }
CCTL_DESCRIBE(RevertRestoreRequest) { v("instance", m.instance), v("caller", m.caller); }

CCTL_DEFINE_REQUEST(BackupRequest, "backup")
CCTL_DEFINE_REQUEST(SnapshotsRequest, "snapshots")
CCTL_DEFINE_REQUEST(RestoreRequest, "restore")
CCTL_DEFINE_REQUEST(RevertRestoreRequest, "restore-revert")
CCTL_DEFINE_REPLY(BackupReply)
CCTL_DEFINE_REPLY(BackupProgress)
CCTL_DEFINE_REPLY(SnapshotList)
CCTL_DEFINE_REPLY(RestoreReply)

}  // namespace cctl::protocol
