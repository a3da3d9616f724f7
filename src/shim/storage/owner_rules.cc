#include "shim/storage/owner_rules.h"

#include <algorithm>

#include "model/core/auto_account.h"
#include "model/core/container.h"
#include "shim/storage/mount_table.h"

namespace cctl::shim {
namespace {

// Whether clusterctl has created the mount, and no other application depends on its owner.
bool isOwnMount(const OwnerQuestion& question, const StoragePlace& place, OwnerIds top) {
  const StorageRecord& record = question.record;
  bool created = place.created;
  for (const StorageRecord& other : question.others)
    for (const StoragePlace& theirs : other.places) {
      const bool is_same = theirs.path == place.path;
      if (!theirs.in_use ||
          !(is_same || isBelow(theirs.path, place.path) || isBelow(place.path, theirs.path)))
        continue;
      const bool is_sibling = other.application == record.application &&
                              (other.user == record.user || other.user == question.user);
      const bool is_reader =
          theirs.inside.empty() && theirs.is_mount && (other.uid != top.uid || top.uid == 0);
      if (!is_sibling && !is_reader) return false;
      created |= is_same && theirs.created;
    }
  return created;
}

}  // namespace

OwnerIds heirOf(const OwnerQuestion& question, const StoragePlace& place, OwnerIds in_image) {
  if (question.ids.uid != 0) return question.ids;
  return place.former_owners.empty() ? in_image : place.former_owners.front();
}

std::vector<OwnerIds> ownersToReplace(const OwnerQuestion& question, const StoragePlace& place,
                                      OwnerIds top, OwnerIds heir) {
  const StorageRecord& record = question.record;
  std::vector<OwnerIds> owners = place.former_owners;
  const auto add = [&](OwnerIds ids) {
    if (ids.uid != heir.uid && std::ranges::count(owners, ids) == 0) owners.push_back(ids);
  };
  // The ID of `user: auto` changes when the processes of an application come to share one. It is
  // still the same user, wherever its files are.
  if (question.user == kAutoUser) {
    if (top.uid == question.own_auto_id) add(top);
    if (record.user == kAutoUser && record.uid != 0) add({record.uid, record.uid});
  }
  if (heir.uid == 0 || (place.is_mount && !isOwnMount(question, place, top))) return owners;
  // Otherwise the image has chosen the owner, or its entry point has.
  const bool is_ours = (!question.user.empty() && question.ids.uid != 0) || isAutoId(top.uid) ||
                       (record.uid != 0 && top.uid == record.uid);
  if (is_ours) add(top);
  if (record.is_root && question.ids.uid != 0 && (is_ours || top.uid == 0 || top.uid == heir.uid))
    add({0, 0});
  return owners;
}

bool hasOwnersOfArchive(const StorageRecord& record, const StoragePlace& place) {
  return !place.is_mount && std::ranges::any_of(record.imported, [&](const std::string& dir) {
    return place.path == dir || isBelow(place.path, dir);
  });
}

}  // namespace cctl::shim
