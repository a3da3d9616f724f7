#include "shim/container/layer_files.h"

#include <sys/stat.h>
#include <sys/xattr.h>

#include "base/file.h"
#include "base/split.h"
#include "model/core/host_paths.h"
#include "model/core/utf8.h"
#include "shim/container/layer_note.h"
#include "shim/container/layer_scan.h"
#include "shim/container/layout.h"
#include "shim/data/entries.h"
#include "shim/storage/disk_room.h"

namespace cctl::shim {
namespace {

constexpr int kDeepestKeptFile = 200;

struct WrittenFiles {
  uint64_t files = 0;  // with content, unlike a mount point
  uint64_t bytes = 0;
};

Result<void> countWrittenFiles(const Fd& dir, const std::string& path, int depth,
                               WrittenFiles& count) {
  if (depth > kDeepestKeptFile)
    return fail(Code::kRefused, "{} is nested too deeply", printable(path));
  CCTL_TRY(const auto names, entriesOf(dir, path));
  for (const std::string& name : names) {
    const std::string entry = fmt::format("/proc/self/fd/{}/{}", dir.get(), name);
    const std::string inside = paths::join(path, name);
    struct stat info{};
    if (::lstat(entry.c_str(), &info) != 0) continue;
    if (hasOverlayMark(entry, "redirect"))
      return fail(Code::kRefused, "{} is a renamed part of the image", printable(inside));
    if (const Result<Fd> below = openDirBelow(dir, name)) {
      CCTL_CHECK(countWrittenFiles(*below, inside, depth + 1, count));
    } else if (info.st_size > 0 && !hasOverlayMark(entry, "metacopy")) {
      ++count.files;
      count.bytes += static_cast<uint64_t>(info.st_size);
    }
  }
  return {};
}

// It has a line for each volume: its directory, a tab, and the path inside.
std::string adoptedVolumesFile(const std::string& root, const protocol::InstanceRef& instance,
                               int generation) {
  return paths::join(paths::generationDir(root, instance.service, instance.index,
                                          static_cast<uint64_t>(generation)),
                     layout::kAdoptedVolumes);
}

Result<void> adoptVolumes(const std::string& root, const protocol::LayerFilesRequest& request,
                          const std::vector<protocol::LayerPath>& written) {
  const std::string file = adoptedVolumesFile(root, request.instance, request.generation);
  const std::string data = paths::dataDir(root, request.owner.service, request.owner.index);
  std::string lines = readFile(file).value_or("");
  for (const auto& [name, inside] : request.volumes)
    if (std::ranges::count(written, inside, &protocol::LayerPath::inside) > 0)
      lines += fmt::format("{}\t{}\n", paths::join(data, name), inside);
  return lines.empty() ? Result<void>() : replaceFile(file, lines, 0600);
}

// Of the nearest directory that exists.
dev_t deviceOfPath(std::string path) {
  struct stat info{};
  while (::stat(path.c_str(), &info) != 0 && !path.empty()) path.erase(path.rfind('/'));
  return info.st_dev;
}

// Within one file system, only the databases are copied. The other files are renamed.
protocol::LayerPath examineLayerPath(const Fd& dir, const std::string& inside,
                                     const std::string& volume) {
  WrittenFiles count;
  Result<void> possible = countWrittenFiles(dir, inside, 0, count);
  const std::string here = fmt::format("/proc/self/fd/{}/.", dir.get());
  if (deviceOfPath(here) == deviceOfPath(volume)) {
    count.bytes = 0;
    for (const FoundDatabase& one : findDatabases(here)) count.bytes += one.bytes;
  }
  if (possible && count.bytes > 0) possible = checkRoomFor(count.bytes, {volume}, "their copy");
  return {inside, count.files, possible ? "" : possible.error().message};
}

}  // namespace

Result<protocol::LayerFilesReply> examineLayerFiles(const std::string& root,
                                                    const protocol::LayerFilesRequest& request) {
  const std::string instance =
      fmt::format("{}/{}", request.instance.service, request.instance.index);
  const std::string data = paths::dataDir(root, request.owner.service, request.owner.index);
  protocol::LayerFilesReply reply;
  for (const std::string& dir : containerDirs(root)) {
    const Result<Fd> layer = openFile(dir + "/upper", kOpenEntry | O_DIRECTORY);
    if (!layer || readLayerNote(dir).value_or(LayerNote()).owner != instance ||
        !containerLives(dir))
      continue;
    std::string kept;
    for (const auto& [name, inside] : request.volumes) {
      kept += inside + "\n";
      if (const Result<Fd> written = openDirBelow(*layer, inside))
        reply.paths.push_back(examineLayerPath(*written, inside, paths::join(data, name)));
    }
    if (request.keeps) CCTL_CHECK(replaceFile(paths::join(dir, layout::kKeptPaths), kept, 0600));
  }
  std::erase_if(reply.paths,
                [](const auto& one) { return one.files == 0 && one.obstacle.empty(); });
  if (request.keeps) CCTL_CHECK(adoptVolumes(root, request, reply.paths));
  return reply;
}

std::vector<HostMount> adoptedVolumesOf(const std::string& root,
                                        const protocol::GenerationSpec& spec) {
  const std::string lines =
      readFile(adoptedVolumesFile(root, {spec.service, spec.index}, spec.generation)).value_or("");
  std::vector<HostMount> volumes;
  for (const auto& line : splitAt(lines, "\n")) {
    const auto parts = splitAt(line, "\t");
    if (parts.size() != 2) continue;
    std::erase_if(volumes, [&](const HostMount& earlier) { return earlier.inside == parts[1]; });
    volumes.push_back({std::string(parts[0]), std::string(parts[1])});
  }
  return volumes;
}

std::set<std::string> keptPathsOf(const std::string& dir) {
  const std::string text = readFile(paths::join(dir, layout::kKeptPaths)).value_or("");
  const Result<Fd> layer = openFile(dir + "/upper", kOpenEntry | O_DIRECTORY);
  std::set<std::string> kept;
  for (const auto& line : splitAt(text, "\n"))
    if (!line.empty() && layer && openDirBelow(*layer, line)) kept.emplace(line);
  return kept;
}

bool hasOverlayMark(const std::string& path, const std::string& name) {
  return ::lgetxattr(path.c_str(), ("trusted.overlay." + name).c_str(), nullptr, 0) >= 0;
}

}  // namespace cctl::shim
