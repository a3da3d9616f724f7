#include "shim/data/data_notes.h"

#include <cerrno>
#include <nlohmann/json.hpp>

#include "base/file.h"
#include "base/stored_format.h"
#include "model/core/host_paths.h"
#include "shim/data/data_identity.h"

namespace cctl::shim {
namespace {

Result<DataIdentity> readDataNote(const std::string& path) {
  CCTL_TRY(const std::string text, readFile(path));
  CCTL_TRY(Json note, parseJson(text));
  CCTL_CHECK(refuseNewerFormat(note, 1, path));
  if (!note.is_object() || !note["inode"].is_number_unsigned() ||
      !note["born"].is_number_integer() || !note["own_mount"].is_boolean())
    return fail(Code::kCorrupt, "{} is damaged", path);
  return DataIdentity{note["inode"].get<uint64_t>(), note["born"].get<int64_t>(),
                      note["own_mount"].get<bool>()};
}

}  // namespace

bool hasDataNote(const std::string& root, const protocol::InstanceRef& ref) {
  return exists(paths::dataNoteFile(root, ref.service, ref.index));
}

std::string describeAbsentData(const std::string& root, const protocol::InstanceRef& ref) {
  const auto noted = readDataNote(paths::dataNoteFile(root, ref.service, ref.index));
  if (!noted && noted.error().code == Code::kNotFound) return {};
  const std::string dir = paths::dataDir(root, ref.service, ref.index);
  const std::optional<DataIdentity> found = identifyData(dir, paths::shimStateDir(root));
  if (!found) return dir + " is missing";
  if (noted == *found) return {};
  // A damaged note still shows that there was data.
  const std::string why = whyNotOwnData(noted.value_or(DataIdentity()), *found, hasAnyFile(dir));
  return why.empty() ? why : dir + " " + why;
}

Result<void> noteData(const std::string& root, const protocol::InstanceRef& ref) {
  const std::string dir = paths::dataDir(root, ref.service, ref.index);
  const std::string path = paths::dataNoteFile(root, ref.service, ref.index);
  CCTL_CHECK(makeDirs(dir));
  CCTL_CHECK(makeDirs(paths::shimStateDir(root), 0700));
  const std::optional<DataIdentity> found = identifyData(dir, paths::shimStateDir(root));
  if (!found) return failErrno(errno, dir);
  if (readDataNote(path) == *found) return {};
  // After a loss of power, the note must not name a directory that never reached the disk.
  CCTL_CHECK(syncDir(paths::instanceDir(root, ref.service, ref.index)));
  const Json note{{"format", 1},
                  {"inode", found->inode},
                  {"born", found->born},
                  {"own_mount", found->on_own_mount}};
  return replaceFile(path, dumpJson(note) + "\n", 0600);
}

}  // namespace cctl::shim
