#include "shim/storage/home.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstdio>
#include <tuple>

#include "base/digest.h"
#include "base/file.h"
#include "model/core/account_paths.h"
#include "shim/data/entries.h"
#include "shim/storage/mount_table.h"

namespace cctl::shim {
namespace {

// The service's user controls what is below `data`, so nothing here follows a link there.
struct HomePlaces {
  HomePlaces(const std::string& root, const protocol::InstanceRef& ref)
      : instance(paths::instanceDir(root, ref.service, ref.index)),
        data(paths::dataDir(root, ref.service, ref.index)),
        beside(paths::homeDir(root, ref.service, ref.index)),
        inside(paths::join(data, paths::kHomeName)) {}

  std::string instance;
  std::string data;
  std::string beside;
  std::string inside;
};

bool isRealDirectory(const std::string& path) {
  struct stat info{};
  return ::lstat(path.c_str(), &info) == 0 && S_ISDIR(info.st_mode);
}

// The second end of a move. It fails while the home beside the data has a file.
void linkToHomeInData(const HomePlaces& places) {
  ::rmdir(places.beside.c_str());
  const std::string target = places.inside.substr(places.instance.size() + 1);
  std::ignore = ::symlink(target.c_str(), places.beside.c_str());
}

bool isDirOfUser(const std::string& path, const User& user) {
  struct stat info{};
  return ::lstat(path.c_str(), &info) == 0 && S_ISDIR(info.st_mode) && info.st_uid == user.uid &&
         info.st_gid == user.gid;
}

void makeDirOfUser(const std::string& path, const User& user) {
  if (::mkdir(path.c_str(), 0700) != 0 && errno != EEXIST) return;
  if (const Fd dir(::open(path.c_str(), kOpenEntry | O_DIRECTORY)); dir)
    std::ignore = ::fchown(dir.get(), user.uid, user.gid);
}

}  // namespace

void makeHome(const std::string& root, const protocol::GenerationSpec& spec, const User& user) {
  const HomePlaces places(root, spec.dataOwner());
  const bool has_moved = isRealDirectory(places.inside);
  // A guest may see only the data, and a rename cannot reach another file system.
  if (!has_moved && spec.data_of.empty() && mountIdOf(places.data) == mountIdOf(places.instance)) {
    if (isDirOfUser(places.beside, user)) return;
    ::unlink(places.beside.c_str());  // a link whose data was removed
    return makeDirOfUser(places.beside, user);
  }
  if (!has_moved && entriesAt(places.data, 1).empty()) return;
  moveHomeIntoData(root, spec.dataOwner());
  if (!has_moved) makeDirOfUser(places.inside, user);
  linkToHomeInData(places);
}

void moveHomeIntoData(const std::string& root, const protocol::InstanceRef& ref) {
  const HomePlaces places(root, ref);
  if (!isRealDirectory(places.beside) || entriesAt(places.beside, 1).empty()) return;
  // Copied or restored data may have brought a home. That one stays in use.
  if (::rename(places.beside.c_str(), places.inside.c_str()) != 0 && errno != ENOENT)
    std::ignore = ::rename(places.beside.c_str(), (places.inside + "-" + randomHex(4)).c_str());
  linkToHomeInData(places);
}

void removeHome(const std::string& root, const protocol::InstanceRef& ref) {
  moveHomeIntoData(root, ref);
  std::ignore = std::remove(HomePlaces(root, ref).beside.c_str());
}

}  // namespace cctl::shim
