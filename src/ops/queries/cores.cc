#include "ops/queries/cores.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <filesystem>

#include "base/core_file.h"
#include "base/digest.h"
#include "base/file.h"
#include "base/temp_dir.h"
#include "model/core/mapped_path.h"
#include "model/core/utf8.h"
#include "ops/artifacts/specs.h"
#include "ops/queries/debug_files.h"
#include "protocol/sparse_file.h"
#include "release/release_store.h"

namespace cctl::ops {
namespace {

// A file that gets its name when it is whole; until then, and after any error, there is none.
class PartFile {
 public:
  explicit PartFile(std::string path) : path_(std::move(path)), part_(path_ + ".part-XXXXXX") {}
  ~PartFile() {
    if (fd_) ::unlink(part_.c_str());
  }
  PartFile(const PartFile&) = delete;
  PartFile& operator=(const PartFile&) = delete;

  Result<void> open() {
    fd_.reset(::mkostemp(part_.data(), O_CLOEXEC));
    if (!fd_) return failErrno(errno, path_);
    return {};
  }
  int fd() const { return fd_.get(); }
  Result<void> publish(mode_t mode) {
    if (::fchmod(fd_.get(), mode) != 0 || ::fsync(fd_.get()) != 0 ||
        ::rename(part_.c_str(), path_.c_str()) != 0)
      return failErrno(errno, path_);
    fd_.reset();
    return {};
  }

 private:
  const std::string path_;
  std::string part_;
  Fd fd_;
};

// What a host says of its own files is not taken for a path here.
Result<void> checkName(const std::string& name) {
  const bool plain = std::all_of(name.begin(), name.end(),
                                 [](unsigned char c) { return c > ' ' && c < 0x7f && c != '/'; });
  if (plain && !name.empty() && name.front() != '.' && name.front() != '-') return {};
  return fail(Code::kRefused, "the host calls a core \"{}\": not a name for a file here", name);
}

Result<std::string> download(HostConnection& host, const protocol::Core& core,
                             const std::string& directory, const CancelToken* cancel) {
  CCTL_CHECK(checkName(core.name));
  const std::string path =
      directory + "/" + (core.is_report ? protocol::jvmReportName(core.pid) : core.name);
  PartFile file(path);
  CCTL_CHECK(file.open());
  const auto on_data = [&](const protocol::Frame& frame, ShimClient::Upload&) {
    return protocol::writeSparseFrame(file.fd(), frame.payload);
  };
  const protocol::CoreReadRequest request{{core.service, core.index}, core.name};
  CCTL_TRY([[maybe_unused]] const auto reply,
           host.shim->call<protocol::Empty>(request, Deadline::never(), cancel, on_data));
  CCTL_CHECK(file.publish(0600));  // it holds what the service had in memory
  return path;
}

Result<void> copyChecked(int from, const FileEntry& entry, const std::string& path) {
  PartFile file(path);
  CCTL_CHECK(file.open());
  Sha256 sha;
  std::string buffer(1u << 20, '\0');
  for (;;) {
    const ssize_t got = ::read(from, buffer.data(), buffer.size());
    if (got < 0) return failErrno(errno, entry.path);
    if (got == 0) break;
    const std::string_view bytes(buffer.data(), static_cast<size_t>(got));
    sha.update(bytes);
    CCTL_CHECK(writeAll(file.fd(), bytes));
  }
  if (sha.hex() != entry.sha256)
    return fail(Code::kCorrupt, "{}: the store's copy is not what was added", entry.path);
  return file.publish(entry.isExecutable() ? 0755 : 0644);
}

Result<void> bringEntry(const release::ReleaseStore& store, const ReleaseInfo& release,
                        const FileEntry& entry, const std::string& path) {
  CCTL_CHECK(makeDirs(path.substr(0, path.rfind('/'))));
  if (!entry.isLink()) {
    CCTL_TRY(const Fd file, store.openFile(release, entry));
    return copyChecked(file.get(), entry, path);
  }
  if (::unlink(path.c_str()) != 0 && errno != ENOENT) return failErrno(errno, path);
  if (::symlink(entry.link_target.c_str(), path.c_str()) != 0) return failErrno(errno, path);
  return {};
}

// The release that ran, as far as the local store still has it.
Result<ReleaseInfo> releaseOf(const release::ReleaseStore& store, const protocol::Core& core) {
  if (core.version.empty())
    return fail(Code::kNotFound, "the host no longer knows which release made this core");
  CCTL_TRY(const ServiceName service, parseServiceName(core.service));
  CCTL_TRY(const Version version, parseVersion(core.version));
  CCTL_TRY(ReleaseInfo release, store.load(service, version));
  if (release.digest != core.release_digest)
    return fail(Code::kRefused,
                "{} {} of the local store is another release than the one that ran: take the store "
                "that it was deployed from",
                core.service, core.version);
  return release;
}

// The files that a core lists.
struct CoreContents {
  std::string program;                  // relative to the release, or absolute; may be empty
  std::set<std::string> mapped{};       // relative to the release
  std::string release_dir{};            // on the host
  std::set<std::string> system_dirs{};  // of the host's own libraries
};

// The paths of a core end up in a command for a terminal.
bool isPrintablePath(const std::string& path) { return cctl::printable(path, path.size()) == path; }

CoreContents contentsOfCore(const protocol::Core& core, const std::string& path) {
  const auto file = openFile(path, O_RDONLY);
  const MappedFiles mapped = file ? readMappedFiles(file->get()) : MappedFiles{};
  CoreContents contents{mapped.program.empty() ? core.executable : mapped.program};
  for (const std::string& one : mapped.all) {
    const std::string inside = pathInRelease(one, core.service, core.version);
    if (inside.empty() && one.find(".so") != std::string::npos && isPrintablePath(one))
      contents.system_dirs.insert(one.substr(0, one.rfind('/')));
    if (inside.empty()) continue;
    contents.mapped.insert(inside);
    contents.release_dir = one.substr(0, one.size() - inside.size() - 1);
    if (one == mapped.program) contents.program = inside;
  }
  if (!isPrintablePath(contents.program)) contents.program.clear();
  return contents;
}

// In its search path, gdb goes by the file name alone. To tell libraries of the same name apart, it
// needs a sysroot in which the host's path leads to the copy. Returns that directory.
Result<std::string> mirrorHostPath(const std::string& copy, const std::string& on_host) {
  const std::filesystem::path path(on_host);
  if (path.lexically_normal().string() != on_host)
    return fail(Code::kRefused, "the core has a path that the kernel would not write");
  std::string top = fmt::format("{}/{}/{}", copy, kDebugFileDir, sha256Hex(on_host).substr(0, 16));
  CCTL_CHECK(makeDirs(top + path.parent_path().string()));
  std::string back = "..";
  for (auto depth = std::ranges::count(on_host, '/'); depth > 0; --depth) back += "/..";
  if (::symlink(back.c_str(), (top + on_host).c_str()) != 0 && errno != EEXIST)
    return failErrno(errno, top);
  return top;
}

Result<void> bringProgram(const release::ReleaseStore& store, const protocol::Core& core,
                          const CoreContents& contents, const std::string& directory,
                          FetchedCore& fetched) {
  CCTL_TRY(const ReleaseInfo release, releaseOf(store, core));
  const std::string below = fmt::format("{}/{}-{}", directory, core.service, core.version);
  const DebugFiles chosen =
      chooseDebugFiles(release, contents.mapped, contents.program, [&](const FileEntry& entry) {
        const auto file = store.openFile(release, entry);
        return file ? release::readDebugLink(file->get()) : release::DebugLink{};
      });
  for (const auto& [path, entry] : chosen.files) {
    CCTL_CHECK(bringEntry(store, release, *entry, fmt::format("{}/{}", below, path)));
    if (path.starts_with("lib/")) fetched.lib_dir = below + "/lib";
  }
  for (const std::string& dir : chosen.library_dirs)
    fetched.library_path.push_back(dir.empty() ? below : fmt::format("{}/{}", below, dir));
  if (chosen.has_namesakes) {
    CCTL_TRY(fetched.sysroot, mirrorHostPath(below, contents.release_dir));
    for (const std::string& dir : contents.system_dirs) fetched.library_path.push_back(dir);
  }
  if (contents.mapped.empty() && !fetched.lib_dir.empty()) fetched.library_path = {fetched.lib_dir};
  if (chosen.has_build_ids) fetched.debug_dir = fmt::format("{}/{}", below, kDebugFileDir);
  if (chosen.files.contains(contents.program)) fetched.program = below + "/" + contents.program;
  return {};
}

// A host keeps the releases of its cores.
Result<void> bringProgramFrom(Operation& operation, const HostConnection& host,
                              const protocol::Core& core, const CoreContents& contents,
                              const std::string& directory, FetchedCore& fetched) {
  CCTL_TRY(const ServiceName service, parseServiceName(core.service));
  CCTL_TRY(const Version version, parseVersion(core.version));
  CCTL_TRY(const TempDir temporary, TempDir::create("clusterctl-core"));
  const release::ReleaseStore store(temporary.path());
  CCTL_CHECK(fetchRelease(operation, store, service, version, core.release_digest, {host.name}));
  return bringProgram(store, core, contents, directory, fetched);
}

}  // namespace

Result<std::vector<protocol::Core>> listCores(HostConnection& host, const std::string& service,
                                              const CancelToken* cancel) {
  std::vector<protocol::Core> cores;
  const auto on_item = [&](const protocol::Frame& frame, ShimClient::Upload&) -> Result<void> {
    CCTL_TRY(auto core, protocol::decodeReply<protocol::Core>(frame.payload));
    cores.push_back(std::move(core));
    return {};
  };
  CCTL_TRY([[maybe_unused]] const auto reply,
           host.shim->call<protocol::Empty>(protocol::CoresRequest{service},
                                            Deadline::in(kRequestTimeout), cancel, on_item));
  return cores;
}

Result<FetchedCore> fetchCore(Operation& operation, HostConnection& host,
                              const protocol::Core& core, const std::string& directory) {
  CCTL_CHECK(makeDirs(directory));
  FetchedCore fetched;
  CCTL_TRY(fetched.core, download(host, core, directory, operation.cancel));
  const release::ReleaseStore store(operation.inventory().releases);
  protocol::Core stored = core;
  stored.service = operation.inventory().applicationOf(ServiceName(core.service)).str();
  const CoreContents contents = contentsOfCore(core, fetched.core);
  const bool is_of_host = contents.program.starts_with('/');
  Result<void> brought;
  if (!is_of_host || !contents.mapped.empty())
    brought = bringProgram(store, stored, contents, directory, fetched);
  if (!brought && !core.release_digest.empty())
    brought = bringProgramFrom(operation, host, core, contents, directory, fetched);
  if (is_of_host) fetched.program = contents.program;
  if (!brought)
    fetched.trouble = brought.error().message;
  else if (is_of_host)
    fetched.trouble = contents.program + " is the host's own program, not of the release";
  else if (contents.program.empty())
    fetched.trouble = "the core does not name its program";
  else if (fetched.program.empty())
    fetched.trouble =
        fmt::format("{} {} has no file {}", core.service, core.version, contents.program);
  return fetched;
}

Result<std::string> fetchCrashReport(Operation& operation, HostConnection& host,
                                     const protocol::Core& report, const std::string& directory) {
  CCTL_CHECK(makeDirs(directory));
  return download(host, report, directory, operation.cancel);
}

}  // namespace cctl::ops
