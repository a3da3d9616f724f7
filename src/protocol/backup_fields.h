// The encoding of backup_state.h. Included by .cc files only.
#pragma once

#include "protocol/backup_state.h"
#include "protocol/define.h"

namespace cctl::protocol {

CCTL_DESCRIBE(Repository) { v("url", m.url), v("env", m.env), v.maybe("secrets", m.secrets); }
CCTL_DESCRIBE(BackupSnapshot) {
  v("id", m.id), v("time", m.time), v("epoch", m.epoch), v("serial", m.serial);
  v.maybe("complete", m.is_complete), v.maybe("dump", m.is_dump), v.maybe("empty", m.is_empty);
  v("version", m.version), v.maybe("volumes", m.volumes);
}
CCTL_DESCRIBE(BackupSpec) {
  v("repository", m.repository), v("cron", m.cron), v("time_zone", m.time_zone);
  v("timeout", m.timeout), v("keep_days", m.keep_days), v.maybe("dump", m.dump);
  v.maybe("load", m.load), v.maybe("volume", m.volume), v.maybe("max_stop", m.max_stop);
  v("digest", m.digest), v.maybe("only_restores", m.only_restores);
}
CCTL_DESCRIBE(BackupSuccess) {
  v("snapshot", m.snapshot), v("at", m.at), v("took", m.took), v("bytes", m.bytes);
}
CCTL_DESCRIBE(BackupRecord) {
  v("epoch", m.epoch), v("serial", m.serial), v.maybe("volume", m.volume);
  v.maybe("was_empty", m.was_empty), v.maybe("filled", m.filled);
  v.maybe("may_be_empty", m.may_be_empty);
  v.maybe("repository", m.repository), v("since", m.since), v("attempted", m.attempted);
  v.maybe("retry_at", m.retry_at), v.maybe("last", m.last), v.maybe("proven", m.proven);
  v.maybe("failure", m.failure), v.maybe("failing_since", m.failing_since);
}
CCTL_DESCRIBE(BackupStatus) {
  v.maybe("last", m.last), v.maybe("failure", m.failure), v.maybe("failing_since", m.failing_since);
  v("overdue_at", m.overdue_at), v.maybe("running", m.running), v.maybe("paused", m.paused);
  v.maybe("unproven", m.unproven);
}

}  // namespace cctl::protocol
