#include "ops/change/decide_sharing.h"

#include <fmt/ranges.h>

#include <algorithm>

#include "ops/guests/guests.h"

namespace cctl::ops {
namespace {

// Whether this command removes the mount. A service of a later group counts as freed, because the
// whole command was checked before its first change.
bool isFreedByCommand(const Check& c, const SeenSharing::Mounter& mounter) {
  const ServiceName& service = mounter.where.instance.service;
  if (!c.command.scope.contains(service)) return false;
  const auto seen = c.cluster.services.find(service);
  if (seen == c.cluster.services.end() || !seen->second.placement) return true;
  const Intent& intent = seen->second.placement->intent;
  return std::ranges::count(intent.instances, mounter.where) == 0 ||
         linesInPlaceOfMounts(intent.manifest(), mounter.owner, mounter.root).empty();
}

}  // namespace

void usersFollowData(Check& c) {
  const SeenSharing& sharing = c.seen.plan->sharing;
  for (const SeenSharing::Mounter& one : sharing.mounters)
    if (!isFreedByCommand(c, one))
      c.protectData(fmt::format("{} mounts the data of {}, and would stay with the old copy on {}",
                                one.where.instance, one.owner, one.where.host),
                    fmt::format("replace that mount with {}, and run 'clusterctl apply {}'",
                                one.lines, one.where.instance.service));
  c.require(sharing.guests_fit);
  if (!sharing.guests.empty())
    c.warnIfAny(fmt::format("the users of its data stop and start with it: {}",
                            fmt::join(sharing.guests, ", ")));
  for (const InstanceId& id : sharing.running_jobs)
    c.warn(id.text(), "a run is in progress, and this stops it after its `upgrade.drain`");
}

void guestLeavesNoFiles(Check& c) {
  const ServiceName& owner = c.manifest().data_of;
  if (const std::string& files = c.seen.plan->sharing.own_files; !files.empty())
    c.protectData(
        fmt::format("with `data_of`, {} would no longer see its own files, such as {}",
                    c.wanted.service, files),
        fmt::format("copy those that it needs into the data of {}, and pass --without-data, which "
                    "deletes nothing",
                    owner));
  if (const std::string& former = c.planned().snapshot.desired.data_of;
      !former.empty() && former != owner.str())
    c.warnIfAny(fmt::format("no longer sees the files of {}", former));
  if (!owner.empty() && !c.planned().intent.awaiting_restore.empty())
    c.warnIfAny(fmt::format("is placed, and starts once {} has its data", owner));
}

void separateFilesAreMeant(Check& c) {
  if (c.seen.plan->sharing.gets_separate_files && c.seen.plan->split_files.empty())
    c.warnIfAny(fmt::format(
        "each of its {} instances has its own files, so a visitor's upload reaches only one; keep "
        "one instance, or let the others use its files with `data_of` (docs/stateful.md)",
        c.intent().instances.size()));
}

}  // namespace cctl::ops
