#include "shim/logs/log_directory.h"

#include <dirent.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <climits>
#include <cstring>
#include <deque>
#include <memory>
#include <tuple>

#include "base/split.h"
#include "shim/logs/log_file.h"
#include "shim/os/user_rights.h"

namespace cctl::shim {
namespace {

constexpr int kMostLogLookups = 20'000;  // for one pattern, because the loop waits meanwhile
constexpr int kMostLogLinks = 16;

// One search. Paths are resolved here, step by step, so nothing outside is ever touched.
class LogWalk {
 public:
  explicit LogWalk(const std::string& root)
      : root_(root), top_(::open(root.c_str(), O_PATH | O_DIRECTORY | O_CLOEXEC)) {}

  std::vector<std::string> expand(const std::string& pattern) {
    std::vector<std::string> paths = {"."};
    for (const std::string_view part : splitAt(pattern, "/")) {
      if (part.empty() || part == ".") continue;
      std::vector<std::string> next;
      for (const std::string& dir : paths) addMatches(dir, std::string(part), next);
      paths = std::move(next);
    }
    std::sort(paths.begin(), paths.end());
    return paths;
  }

  // Opens a path below the directory. The descriptor is invalid if it is not of this `type`.
  Result<Fd> open(const std::string& path, mode_t type) {
    std::deque<std::string> rest;
    prepend(path, rest);
    std::vector<Fd> dirs;
    for (int links = 0; !rest.empty() && --lookups_left_ > 0;) {
      const std::string name = std::move(rest.front());
      rest.pop_front();
      const int dir = dirs.empty() ? top_.get() : dirs.back().get();
      struct stat info{};
      if (name == "..") {
        if (dirs.empty()) return fail(leadsOut());
        dirs.pop_back();
      } else if (::fstatat(dir, name.c_str(), &info, AT_SYMLINK_NOFOLLOW) != 0) {
        return failure();
      } else if (S_ISLNK(info.st_mode)) {
        CCTL_TRY(std::string target, readLink(dir, name));
        if (++links > kMostLogLinks) return fail(Code::kRefused, "too many links");
        if (target.starts_with(root_ + "/")) {
          target.erase(0, root_.size());
          dirs.clear();
        } else if (target.starts_with('/')) {
          return fail(leadsOut());
        }
        prepend(target, rest);
      } else if (S_ISDIR(info.st_mode)) {
        CCTL_TRY(Fd next, openAt(dir, name, O_PATH | O_DIRECTORY));
        dirs.push_back(std::move(next));
      } else {
        if (!rest.empty() || type != S_IFREG || !S_ISREG(info.st_mode)) return Fd();
        return openAt(dir, name, O_RDONLY | O_NONBLOCK | O_NOCTTY);
      }
    }
    if (!rest.empty() || type != S_IFDIR) return Fd();
    return openAt(dirs.empty() ? top_.get() : dirs.back().get(), ".", O_RDONLY | O_DIRECTORY);
  }

  bool isExhausted() const { return lookups_left_ <= 0; }

 private:
  static Error leadsOut() { return {Code::kRefused, "it leads out of the log directory"}; }
  static Result<Fd> failure() {
    if (errno == ENOENT) return Fd();
    return fail(Code::kRefused, "{}", std::strerror(errno));
  }
  static Result<Fd> openAt(int dir, const std::string& name, int flags) {
    Fd file(::openat(dir, name.c_str(), flags | O_NOFOLLOW | O_CLOEXEC));
    if (!file) return failure();
    return file;
  }
  static Result<std::string> readLink(int dir, const std::string& name) {
    std::array<char, PATH_MAX> target{};
    if (::readlinkat(dir, name.c_str(), target.data(), target.size() - 1) < 0)
      return fail(Code::kRefused, "{}", std::strerror(errno));
    return std::string(target.data());
  }
  static void prepend(std::string_view path, std::deque<std::string>& rest) {
    const std::vector<std::string_view> parts = splitAt(path, "/");
    for (auto part = parts.rbegin(); part != parts.rend(); ++part)
      if (!part->empty() && *part != ".") rest.emplace_front(*part);
  }

  void addMatches(const std::string& dir, const std::string& glob,
                  std::vector<std::string>& paths) {
    Result<Fd> opened = open(dir, S_IFDIR);
    if (!opened || !*opened) return;
    const auto close = [](DIR* one) { ::closedir(one); };
    const std::unique_ptr<DIR, decltype(close)> listing(::fdopendir(opened->get()), close);
    if (!listing) return;
    opened->release();
    for (const dirent* entry = nullptr;
         --lookups_left_ > 0 && (entry = ::readdir(listing.get())) != nullptr;) {
      const std::string name = entry->d_name;
      if (name != "." && name != ".." && !(dir == "." && isShimLogName(name)) &&
          ::fnmatch(glob.c_str(), name.c_str(), FNM_PERIOD) == 0)
        paths.push_back(dir == "." ? name : fmt::format("{}/{}", dir, name));
    }
  }

  const std::string& root_;
  const Fd top_;
  int lookups_left_ = kMostLogLookups;
};

void addLogFile(FoundLogFile found, std::vector<FoundLogFile>& files) {
  const auto age = [](const FoundLogFile& one) {
    return std::tuple(one.info.st_mtim.tv_sec, one.info.st_mtim.tv_nsec);
  };
  if (std::ranges::any_of(files,
                          [&](const auto& one) { return one.info.st_ino == found.info.st_ino; }))
    return;
  const auto newer =
      std::ranges::find_if(files, [&](const auto& one) { return age(one) > age(found); });
  files.insert(newer, std::move(found));
}

}  // namespace

LogDirectory::LogDirectory(std::string path) : path_(std::move(path)) {
  struct stat info{};
  if (::stat(path_.c_str(), &info) != 0) return;
  User unnamed;
  unnamed.uid = info.st_uid;
  unnamed.gid = info.st_gid;
  owner_ = lookUpUser(std::to_string(info.st_uid)).value_or(unnamed);
  if (owner_->uid != info.st_uid) owner_ = unnamed;  // another user has that number as its name
}

FoundLogFiles LogDirectory::find(const std::string& pattern) const {
  FoundLogFiles found;
  if (!owner_) return found;
  LogWalk walk(path_);
  const UserRights rights(owner_);
  if (!rights.apply()) {
    found.skipped.emplace_back("", "the shim cannot take the rights of the service's user");
    return found;
  }
  bool has_more = false;
  for (const std::string& name : walk.expand(pattern)) {
    Result<Fd> file = walk.open(name, S_IFREG);
    struct stat info{};
    if (!file && found.skipped.size() < kMostFiles)
      found.skipped.emplace_back(name, "skipped: " + file.error().message);
    if (!file || !*file || ::fstat(file->get(), &info) != 0 || !S_ISREG(info.st_mode)) continue;
    addLogFile({name, std::move(*file), info}, found.files);
    if (found.files.size() <= kMostFiles) continue;
    found.files.erase(found.files.begin());
    has_more = true;
  }
  if (walk.isExhausted())
    found.skipped.emplace_back("",
                               "its log directory has too many entries, so files may be missing");
  if (has_more)
    found.skipped.emplace_back(
        "", fmt::format("only the {} newest matching files are read", kMostFiles));
  return found;
}

}  // namespace cctl::shim
