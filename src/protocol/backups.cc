#include "protocol/backups.h"

#include "protocol/backup_fields.h"

namespace cctl::protocol {

CCTL_DESCRIBE(BackupRequest) {
  v("instance", m.instance), v("caller", m.caller), v.maybe("force", m.force);
  v.maybe("if_untried", m.if_untried), v.maybe("origin", m.origin), v.maybe("rereads", m.rereads);
}
CCTL_DESCRIBE(BackupReply) {
  v.maybe("made", m.made), v.maybe("created", m.created), v.maybe("warning", m.warning);
  v.maybe("on_same_disk", m.on_same_disk), v.maybe("stays_down", m.stays_down);
  v.maybe("notes", m.notes), v.maybe("unsaved", m.unsaved), v.maybe("gap", m.gap);
  v.maybe("is_unclean", m.is_unclean);
}
CCTL_DESCRIBE(BackupProgress) { v.maybe("stage", m.stage), v.maybe("bytes", m.bytes); }
CCTL_DESCRIBE(SnapshotsRequest) { v("repository", m.repository), v.maybe("id", m.id); }
CCTL_DESCRIBE(SnapshotList) { v("snapshots", m.snapshots), v("epoch", m.epoch); }
CCTL_DESCRIBE(RestoreRequest) {
  v("instance", m.instance), v("generation", m.generation), v("snapshot", m.snapshot);
  v("epoch", m.epoch), v("caller", m.caller);
  v.maybe("origin", m.origin), v.maybe("source", m.source);
}
CCTL_DESCRIBE(RestoreReply) {
  v("set_aside", m.set_aside), v.maybe("killed", m.killed), v.maybe("notes", m.notes);
}
CCTL_DESCRIBE(RevertRestoreRequest) { v("instance", m.instance), v("caller", m.caller); }
CCTL_DESCRIBE(ProofRequest) {
  v("instance", m.instance), v("caller", m.caller), v.maybe("reindexes", m.reindexes);
  v.maybe("discards", m.discards);
}
CCTL_DESCRIBE(ProofReply) {
  v.maybe("snapshot", m.snapshot), v.maybe("notes", m.notes), v.maybe("empty", m.is_empty);
}
CCTL_DESCRIBE(PrepareRestoreRequest) {
  v("instance", m.instance), v("repository", m.repository), v("snapshot", m.snapshot);
  v.maybe("volume", m.volume), v.maybe("secrets", m.secrets), v.maybe("fetches", m.fetches);
}
CCTL_DESCRIBE(PrepareRestoreReply) { v.maybe("notes", m.notes); }
CCTL_DESCRIBE(LoadRequest) {
  v("instance", m.instance), v("caller", m.caller), v("snapshot", m.snapshot), v("epoch", m.epoch);
  v("saves_first", m.saves_first), v.maybe("origin", m.origin), v.maybe("source", m.source);
}
CCTL_DESCRIBE(LoadReply) {
  v.maybe("saved", m.saved), v.maybe("failure", m.failure), v.maybe("undone", m.is_undone);
  v.maybe("untouched", m.is_untouched);
}
CCTL_DESCRIBE(LineageRequest) {
  v("instance", m.instance), v("lineage", m.lineage), v("replaces", m.replaces);
}

CCTL_DEFINE_REQUEST(LoadRequest, "restore-load", kNewWork)
CCTL_DEFINE_REQUEST(LineageRequest, "backup-lineage", kChange)
CCTL_DEFINE_REPLY(LoadReply)
CCTL_DEFINE_REQUEST(BackupRequest, "backup", kNewWork)
CCTL_DEFINE_REQUEST(SnapshotsRequest, "snapshots", kNone)
CCTL_DEFINE_REQUEST(RestoreRequest, "restore", kNewWork)
CCTL_DEFINE_REQUEST(RevertRestoreRequest, "restore-revert", kNewWork)
CCTL_DEFINE_REQUEST(ProofRequest, "backup-verify", kChange)
CCTL_DEFINE_REQUEST(PrepareRestoreRequest, "restore-prepare", kNewWork)
CCTL_DEFINE_REPLY(ProofReply)
CCTL_DEFINE_REPLY(PrepareRestoreReply)
CCTL_DEFINE_REPLY(BackupReply)
CCTL_DEFINE_REPLY(BackupProgress)
CCTL_DEFINE_REPLY(SnapshotList)
CCTL_DEFINE_REPLY(RestoreReply)

}  // namespace cctl::protocol
