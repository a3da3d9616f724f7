#include "shim/prepare/reinstalled.h"

#include <sys/stat.h>
#include <unistd.h>
#include <nlohmann/json.hpp>
#include "base/file.h"
#include "base/json.h"
#include "model/core/auto_account.h"
#include "model/core/host_paths.h"
#include "shim/data/entries.h"
#include "shim/data/own_account.h"
#include "shim/launch/command.h"
#include "shim/releases/generation_files.h"
#include "shim/storage/record.h"

namespace cctl::shim {
namespace {

// The user that the instance last ran as. Before version 0.6.0, the record has it only after a
// change, so this falls back to the current spec.
std::string lastUserOf(const std::string& root, const protocol::InstanceRef& ref) {
  if (std::string user = readStorageRecord(root, ref).user; !user.empty()) return user;
  const auto spec =
      readFile(paths::join(paths::currentLink(root, ref.service, ref.index), "spec.json"))
          .and_then(parseJson)
          .and_then(protocol::decode<protocol::GenerationSpec>);
  return spec ? spec->user : "";
}

}  // namespace

void recreateAutoAccounts(const std::string& root) {
  if (::geteuid() != 0) return;
  for (const protocol::InstanceRef& ref : instancesOnDisk(root)) {
    const std::string user = lastUserOf(root, ref);
    struct stat info{};
    if (!isAutoAccount(user) || findUser(user) ||
        ::stat(paths::logDir(root, ref.service, ref.index).c_str(), &info) != 0 || info.st_uid == 0)
      continue;
    // If the former number is taken, this fails, and the instance's start creates the account with
    // another.
    runTool({"groupadd", "--system", fmt::format("--gid={}", info.st_gid), user},
            std::chrono::seconds(10));
    std::ignore = ensureAutoAccount(user, info.st_uid);
  }
}

// It changes the directory `run` last, so that the next start repeats an interrupted change.
Result<void> followRenumberedUser(const std::string& root, const protocol::GenerationSpec& spec) {
  CCTL_TRY(const std::optional<User> user, userOf(spec));
  const auto generation = static_cast<uint64_t>(spec.generation);
  const std::string run = paths::generationRunDir(root, spec.service, spec.index, generation);
  struct stat info{};
  if (!user || ::lstat(run.c_str(), &info) != 0 ||
      (info.st_uid == user->uid && info.st_gid == user->gid))
    return {};
  if (info.st_uid == user->uid)  // claimDirs() notes only another user
    CCTL_CHECK(editStorageRecord(root, {spec.service, spec.index}, [&](StorageRecord& record) {
      record.places.front().former_owners.push_back({info.st_uid, info.st_gid});
    }));
  CCTL_CHECK(claimDirs(root, spec));
  const std::string conf = paths::confDir(root, spec.service, spec.index, generation);
  if (::lchown(conf.c_str(), static_cast<uid_t>(-1), user->gid) != 0) return failErrno(errno, conf);
  CCTL_CHECK(rewriteConfig(root, spec));
  if (info.st_uid != user->uid)
    for (const std::string& name : entriesAt(run)) CCTL_CHECK(removeTree(paths::join(run, name)));
  if (::lchown(run.c_str(), user->uid, user->gid) != 0) return failErrno(errno, run);
  return {};
}

}  // namespace cctl::shim
