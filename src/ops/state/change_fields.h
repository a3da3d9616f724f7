// The fields of a change, as stored in its lock, the lock's queue and the history. Included by .cc
// files only.
#pragma once

#include "ops/state/change_record.h"
#include "ops/state/record_codec.h"

namespace cctl::ops {

CCTL_DESCRIBE(ChangeRecord) {
  v("login", m.identity.login), v("machine", m.identity.machine), v("pid", m.identity.pid);
  v("boot_id", m.identity.boot_id), v("ci_job", m.identity.ci_job), v("command", m.command);
  v("began", m.began), v("id", m.id), v("action", m.action), v("from", m.from), v("to", m.to);
  v("signed_by", m.signed_by), v.maybe("ssh_login", m.ssh_login);
}

}  // namespace cctl::ops
