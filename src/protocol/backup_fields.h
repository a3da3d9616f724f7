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
  v.maybe("origin", m.origin), v.maybe("former_origin", m.former_origin);
  v.maybe("secret_marks", m.secret_marks), v.maybe("space", m.space), v.maybe("seal", m.seal);
  v.maybe("before_restore", m.is_before_restore), v.maybe("layer_databases", m.layer_databases);
}
CCTL_DESCRIBE(BackupSpec) {
  v("repository", m.repository), v("cron", m.cron), v("time_zone", m.time_zone);
  v("timeout", m.timeout), v("keep_days", m.keep_days), v.maybe("dump", m.dump);
  v.maybe("load", m.load), v.maybe("volume", m.volume), v.maybe("max_stop", m.max_stop);
  v("digest", m.digest), v.maybe("only_restores", m.only_restores);
  v.maybe("skips_checks", m.skips_checks), v.maybe("check_cron", m.check_cron);
  v.maybe("verify_cron", m.verify_cron), v.maybe("built_in", m.is_built_in);
  v.maybe("omit", m.omit), v.maybe("min_serving", m.min_serving);
}
CCTL_DESCRIBE(BackupSuccess) {
  v("snapshot", m.snapshot), v("at", m.at), v("took", m.took), v("bytes", m.bytes);
}
CCTL_DESCRIBE(BackupProof) {
  v.maybe("at", m.at), v.maybe("snapshot", m.snapshot), v.maybe("successes", m.successes);
  v.maybe("attempted", m.attempted), v.maybe("retry_at", m.retry_at), v.maybe("failure", m.failure);
  v.maybe("failing_since", m.failing_since), v.maybe("damaged", m.damaged);
  v.maybe("empty_snapshot", m.empty_snapshot), v.maybe("gap", m.gap);
}
CCTL_DESCRIBE(BackupRecord) {
  v("epoch", m.epoch), v("serial", m.serial), v.maybe("volume", m.volume);
  v.maybe("was_empty", m.was_empty), v.maybe("filled", m.filled);
  v.maybe("may_be_empty", m.may_be_empty);
  v.maybe("repository", m.repository), v("since", m.since), v("attempted", m.attempted);
  v.maybe("retry_at", m.retry_at), v.maybe("last", m.last), v.maybe("proven", m.proven);
  v.maybe("failure", m.failure), v.maybe("failing_since", m.failing_since);
  v.maybe("origin", m.origin), v.maybe("check", m.check), v.maybe("verify", m.verify);
  v.maybe("former_origin", m.former_origin), v.maybe("gap", m.gap);
}
CCTL_DESCRIBE(BackupLineage) {
  v("epoch", m.epoch), v("repository", m.repository), v.maybe("origin", m.origin);
  v.maybe("former_origin", m.former_origin);
}
CCTL_DESCRIBE(BackupStatus) {
  v.maybe("last", m.last), v.maybe("failure", m.failure), v.maybe("failing_since", m.failing_since);
  v("overdue_at", m.overdue_at), v.maybe("running", m.running), v.maybe("paused", m.paused);
  v.maybe("waits_since", m.waits_since), v.maybe("min_serving", m.min_serving);
  v.maybe("unproven", m.unproven), v.maybe("lineage", m.lineage), v.maybe("gap", m.gap);
  v.maybe("origin", m.origin), v.maybe("check", m.check), v.maybe("verify", m.verify);
}

}  // namespace cctl::protocol
