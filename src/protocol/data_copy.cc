#include "protocol/data_copy.h"

#include "protocol/backup_fields.h"
#include "protocol/container_fields.h"
#include "protocol/define.h"
#include "protocol/disk_fields.h"

namespace cctl::protocol {

CCTL_DESCRIBE(DataReadRequest) {
  v("instance", m.instance), v("caller", m.caller), v.maybe("live", m.live);
  v.maybe("compressed", m.compressed);
}
CCTL_DESCRIBE(DataWriteRequest) {
  v("instance", m.instance), v("caller", m.caller), v.maybe("imports", m.imports);
  v.maybe("compressed", m.compressed), v.maybe("account", m.account);
  v.maybe("volume", m.volume), v.maybe("has_volumes", m.has_volumes);
}
CCTL_DESCRIBE(DataSummary) {
  v("digest", m.digest), v("entries", m.entries), v("bytes", m.bytes), v.maybe("backup", m.backup);
}
CCTL_DESCRIBE(DataCommitRequest) {
  v("instance", m.instance), v("digest", m.digest), v("caller", m.caller);
  v.maybe("volume", m.volume), v.maybe("backup", m.backup);
}
CCTL_DESCRIBE(DataCommitReply) { v.maybe("set_aside", m.set_aside); }
CCTL_DESCRIBE(StorageUse) {
  v("stateful", m.stateful), v.maybe("volumes", m.volumes), v.maybe("mounts", m.mounts);
  v.maybe("named_paths", m.named_paths);
}
CCTL_DESCRIBE(ShiftedPlace) {
  v("path", m.path), v("from", m.from), v("to", m.to);
  v.maybe("may_be_rearranged", m.may_be_rearranged);
}
CCTL_DESCRIBE(DataInfoRequest) {
  v("instance", m.instance), v.maybe("whole", m.whole), v.maybe("set_aside", m.set_aside);
  v.maybe("use", m.use), v.maybe("volume", m.volume), v.maybe("finds_sqlite", m.finds_sqlite);
  v.maybe("lasting", m.lasting), v.maybe("skipped", m.skipped);
}
CCTL_DESCRIBE(DataInfo) {
  v("empty", m.empty), v.maybe("written_at", m.written_at), v("bytes", m.bytes);
  v.maybe("partial", m.partial), v.maybe("space", m.space), v.maybe("free", m.free);
  v.maybe("outside_links", m.outside_links), v.maybe("unreadable", m.unreadable);
  v.maybe("irreplaceable", m.irreplaceable);
  v.maybe("unwritable", m.unwritable), v.maybe("read_only", m.is_read_only);
  v.maybe("noted", m.is_noted), v.maybe("unknown", m.is_unknown), v.maybe("in_place", m.in_place);
  v.maybe("absent", m.storage.absent), v.maybe("filled", m.storage.filled);
  v.maybe("left", m.storage.left), v.maybe("displaced", m.storage.displaced);
  v.maybe("displaced_by", m.storage.displaced_by), v.maybe("shifted", m.storage.shifted);
  v.maybe("layer_databases", m.layer_databases);
  v.maybe("has_sqlite", m.has_sqlite), v.maybe("lasting_files", m.lasting_files);
}
CCTL_DESCRIBE(DataAcceptRequest) { v("instance", m.instance), v("caller", m.caller); }
CCTL_DESCRIBE(DataListRequest) { v.maybe("service", m.service); }
CCTL_DESCRIBE(DataCopyRef) {
  v("instance", m.instance), v.maybe("set_aside", m.set_aside), v.maybe("info", m.info);
}
CCTL_DESCRIBE(DataList) { v("copies", m.copies); }

CCTL_DEFINE_REQUEST(DataReadRequest, "data-read", kNone)
CCTL_DEFINE_REQUEST(DataWriteRequest, "data-write", kNewWork)
CCTL_DEFINE_REQUEST(DataCommitRequest, "data-commit", kNewWork)
CCTL_DEFINE_REQUEST(DataAcceptRequest, "data-accept", kNewWork)
CCTL_DEFINE_REQUEST(DataInfoRequest, "data-info", kNone)
CCTL_DEFINE_REQUEST(DataListRequest, "data-list", kNone)
CCTL_DEFINE_REPLY(DataList)
CCTL_DEFINE_REPLY(DataSummary)
CCTL_DEFINE_REPLY(DataCommitReply)
CCTL_DEFINE_REPLY(DataInfo)

}  // namespace cctl::protocol
