#include "shim/backup/sqlite_jail.h"

#include <fcntl.h>
#include <linux/securebits.h>
#include <sched.h>
#include <sys/mount.h>
#include <sys/prctl.h>
#include <unistd.h>

#include <array>
#include <cctype>
#include <set>
#include <string_view>

#include "base/file.h"
#include "shim/backup/process.h"
#include "shim/container/layout.h"
#include "shim/data/entries.h"
#include "shim/launch/tool_plans.h"
#include "shim/os/programs.h"

namespace cctl::shim {
namespace {

Result<void> bindIntoJail(const std::string& source, const std::string& inside,
                          unsigned long flags) {
  const std::string target = layout::kPrivateMount + inside;
  const bool is_dir = isDirectory(source + "/.");
  CCTL_CHECK(makeDirs(is_dir ? target : target.substr(0, target.rfind('/'))));
  if ((!is_dir && ::mknod(target.c_str(), S_IFREG, 0) != 0) ||
      ::mount(source.c_str(), target.c_str(), nullptr, MS_BIND, nullptr) != 0 ||
      ::mount(nullptr, target.c_str(), nullptr, MS_REMOUNT | MS_BIND | MS_NOSUID | flags,
              nullptr) != 0)
    return failErrno(errno, "cannot mount " + inside + " for sqlite3");
  return {};
}

Result<void> furnishJail(const OpenDatabase& database, const Fd* out_dir) {
  for (const char* path : {"/usr", "/bin", "/lib", "/lib64", "/etc/ld.so.cache", "/dev/null"})
    if (exists(path)) CCTL_CHECK(bindIntoJail(path, path, MS_RDONLY));
  if (out_dir != nullptr)
    CCTL_CHECK(bindIntoJail(fmt::format("/proc/self/fd/{}", out_dir->get()), "/out", MS_NODEV));
  return bindIntoJail(fmt::format("/proc/self/fd/{}", database.dir.get()), "/db", MS_NODEV);
}

// With mode=rw, a database that was deleted meanwhile is not created again.
std::string uriOfDatabase(const std::string& name) {
  std::string uri = "file:/db/";
  for (const char letter : name) {
    const auto byte = static_cast<unsigned char>(letter);
    uri += std::isalnum(byte) != 0 ? std::string(1, letter) : fmt::format("%{:02X}", byte);
  }
  return uri + "?mode=rw";
}

// The child inherits the root directory, and the bit that keeps user 0 from gaining capabilities.
Result<std::unique_ptr<BlockingProcess>> startInJail(const Launch& launch, const Fd& output) {
  CCTL_TRY(const Fd host_root, openFile("/", O_RDONLY | O_DIRECTORY));
  const int bits = ::prctl(PR_GET_SECUREBITS);
  if (::chroot(layout::kPrivateMount) != 0) return failErrno(errno, "chroot");
  auto process =
      ::prctl(PR_SET_SECUREBITS, bits | SECBIT_NOROOT) == 0
          ? BlockingProcess::start("sqlite3", Launcher(), launch, {.out = output.get()}, {})
          : failErrno(errno, "cannot drop the capabilities of sqlite3");
  ::prctl(PR_SET_SECUREBITS, bits);
  if (::fchdir(host_root.get()) != 0 || ::chroot(".") != 0) return failErrno(errno, "chroot");
  return process;
}

// The output of a running program, without repeated lines. A check can repeat a finding for each
// row of a table, so the file keeps only what has not been read yet.
class DistinctLines {
 public:
  explicit DistinctLines(const Fd& file) : file_(file) {}

  void readMore() {
    std::array<char, 64 << 10> buffer{};
    for (ssize_t got = 0; (got = ::pread(file_.get(), buffer.data(), buffer.size(), read_)) > 0;) {
      read_ += got;
      for (const char letter : std::string_view(buffer.data(), static_cast<size_t>(got))) {
        if (line_.size() < kMostBytes) line_ += letter;
        if (letter != '\n') continue;
        if (text_.size() < kMostBytes && seen_.insert(line_).second) text_ += line_;
        line_.clear();
      }
    }
    ::fallocate(file_.get(), FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, 0, read_);
  }

  std::string text() const { return text_ + line_; }

 private:
  static constexpr size_t kMostBytes = 1U << 20;

  const Fd& file_;
  off_t read_ = 0;
  std::string line_, text_;
  std::set<std::string> seen_;
};

Result<std::string> runInJail(const OpenDatabase& database, const SqliteCall& call) {
  CCTL_CHECK(furnishJail(database, call.out_dir));
  Launch launch =
      planSqlite({"-init", "/dev/null", "-batch", "-bail", uriOfDatabase(database.name)});
  launch.argv.insert(launch.argv.end(), call.commands.begin(), call.commands.end());
  const struct stat& owner = database.info;
  launch.user = {
      .uid = owner.st_uid, .gid = owner.st_gid, .name = "", .home = "/", .groups = {owner.st_gid}};
  CCTL_TRY(const Fd output, makeInputFile(""));
  CCTL_TRY(const auto sqlite, startInJail(launch, output));
  sqlite->guard(call.guard);
  DistinctLines lines(output);
  CCTL_CHECK(sqlite->wait(call.deadline, [&](int /*pid*/) { lines.readMore(); }));
  lines.readMore();
  return lines.text();
}

}  // namespace

Result<void> prepareForSqlite() {
  if (::geteuid() != 0)
    return fail(Code::kRefused, "the shim does not run as root; bootstrap with `become: sudo`");
  if (planSqlite({}).path.empty())
    return fail(Code::kRefused, "the host has no sqlite3; --install-packages installs it");
  if (::unshare(CLONE_NEWNS) != 0 ||
      ::mount(nullptr, "/", nullptr, MS_REC | MS_SLAVE, nullptr) != 0)
    return failErrno(errno, "cannot create a mount namespace");
  return makeDirs(layout::kPrivateMount);
}

Result<OpenDatabase> openDatabase(const Fd& top, const std::string& path) {
  const size_t slash = path.rfind('/');
  OpenDatabase database;
  database.name = path.substr(slash + 1);
  CCTL_TRY(database.dir, openDirBelow(top, path.substr(0, slash)));
  database.file.reset(::openat(database.dir.get(), database.name.c_str(), kOpenEntry | O_NOCTTY));
  if (!database.file || ::fstat(database.file.get(), &database.info) != 0)
    return failErrno(errno, path);
  if (!S_ISREG(database.info.st_mode)) return fail(Code::kNotFound, "{} is no longer a file", path);
  return database;
}

Result<std::string> runSqlite(const OpenDatabase& database, const SqliteCall& call) {
  if (::mount("tmpfs", layout::kPrivateMount, "tmpfs", MS_NOSUID, "mode=755,size=64m") != 0)
    return failErrno(errno, "cannot create a root directory for sqlite3");
  Result<std::string> output = runInJail(database, call);
  ::umount2(layout::kPrivateMount, MNT_DETACH);
  return output;
}

}  // namespace cctl::shim
