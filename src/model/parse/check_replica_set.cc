#include "model/parse/check_replica_set.h"

#include "model/core/primary.h"

namespace cctl {

void checkReplicaSetKeys(const Manifest& manifest, const Location& where, Problems& problems) {
  const auto require = [&](bool holds, const char* text, const char* hint) {
    if (!holds) problems.add(where, text, hint);
  };
  const auto is_one = [](const Batch& batch) { return batch.value == 1 && !batch.percent; };
  const Probe& ready = manifest.health.ready;
  const Port* port = manifest.findPort(portOfProbe(manifest.primary_probe));
  require(manifest.stateful, "primary needs a stateful service", "add `stateful: true`");
  require(!std::holds_alternative<NoProbe>(ready) && !std::holds_alternative<NotifyProbe>(ready),
          "primary needs `health.ready` with http, tcp or exec",
          "add a check that only the primary and a replicating standby pass");
  require(!manifest.health.ready_interval,
          "primary: health.ready.interval does not apply, because members are checked every second",
          "remove it");
  require(port == nullptr || !port->local, "primary: other hosts cannot probe a `local` port",
          "remove `local` from that port");
  require(is_one(manifest.upgrade.batch) && is_one(manifest.upgrade.canary.value_or(Batch())),
          "primary: its instances must be replaced one at a time",
          "remove upgrade.batch and upgrade.canary, or set them to 1");
  if (!manifest.backup) return;
  require(!manifest.backup->dump.empty(), "primary: its backup must be a dump",
          "add backup.dump and backup.load");
  require(manifest.backup->verify_cron.empty(),
          "primary: backup.verify needs a scratch instance, and a member cannot run alone",
          "remove it, and prove the backup with 'clusterctl data restore --from'");
}

}  // namespace cctl
