#include "shim/forward/forwarder_process.h"

#include <fcntl.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include <cerrno>
#include <cstddef>
#include <set>

#include "base/digest.h"
#include "base/file.h"
#include "base/split.h"
#include "shim/forward/message_channel.h"
#include "shim/launch/launcher.h"

namespace cctl::shim {
namespace {

constexpr char kForSupervisors[] = "forward";
constexpr char kForRunners[] = "entrances";
constexpr size_t kForwarderTagBytes = 8;
// the limit on open files; above what its connections need
constexpr uint64_t kForwarderFiles = 1U << 18;

// The prefix of the abstract socket names for this ROOT. It includes the inode, because containers
// may share a network and have different directories under one path.
std::string forwarderPrefix(const char* kind, const std::string& root) {
  struct stat info{};
  ::stat(root.c_str(), &info);
  const std::string identity = fmt::format("{} {} {}", root, info.st_dev, info.st_ino);
  return fmt::format("clusterctl-{}-{:.16}-", kind, sha256Hex(identity));
}

// `attach` is bind(2) or connect(2).
template <typename Attach>
Result<Fd> abstractSocket(const std::string& name, Attach attach) {
  Fd socket(::socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0));
  sockaddr_un address{};
  address.sun_family = AF_UNIX;
  const size_t size = offsetof(sockaddr_un, sun_path) + 1 +
                      name.copy(address.sun_path + 1, sizeof address.sun_path - 1);
  if (!socket || attach(socket.get(), reinterpret_cast<const sockaddr*>(&address),
                        static_cast<socklen_t>(size)) != 0)
    return failErrno(errno, "@" + name);
  return socket;
}

std::vector<Fd> connectByPrefix(const std::string& name_prefix) {
  const std::string table = readFile("/proc/net/unix").value_or("");
  const std::string prefix = " @" + name_prefix;
  std::set<std::string> names;  // accepted sockets repeat the name
  for (const std::string_view line : splitAt(table, "\n"))
    if (const size_t at = line.find(prefix); at != std::string_view::npos)
      names.emplace(line.substr(at + 2));
  std::vector<Fd> connections;
  // Check each peer's user. Any user can bind such a name, and must not be given the listening
  // sockets.
  for (const std::string& name : names)
    if (auto socket = abstractSocket(name, ::connect); socket && peerUserOf(*socket) == ::geteuid())
      connections.push_back(std::move(*socket));
  return connections;
}

}  // namespace

Result<StartedForwarder> startForwarder(const std::string& root, const std::string& digest) {
  const std::string name = forwarderPrefix(kForSupervisors, root) + randomHex(kForwarderTagBytes);
  CCTL_TRY(const Fd control, abstractSocket(name, ::bind));
  if (::listen(control.get(), 64) != 0) return failErrno(errno, "@" + name);
  CCTL_TRY(Fd connection, abstractSocket(name, ::connect));
  Launch launch;
  launch.purpose = Purpose::kForwarder;
  launch.path = kOwnExecutable;
  launch.argv = {"clusterctl-shim", "forward", "--root",       root,
                 "--digest",        digest,    "--control-fd", "3"};
  launch.limits[kNofile] = kForwarderFiles;
  CCTL_TRY(Launched launched, Launcher().start(launch, {.passed = {control.get()}}));
  return StartedForwarder{std::move(launched.process), std::move(connection)};
}

std::vector<Fd> connectToForwarders(const std::string& root) {
  return connectByPrefix(forwarderPrefix(kForSupervisors, root));
}

Result<Fd> listenForRunners(const std::string& root) {
  const std::string name = forwarderPrefix(kForRunners, root) + randomHex(kForwarderTagBytes);
  CCTL_TRY(Fd socket, abstractSocket(name, ::bind));
  if (::listen(socket.get(), SOMAXCONN) != 0) return failErrno(errno, "@" + name);
  return socket;
}

Fd connectAsRunner(const std::string& root) {
  std::vector<Fd> connections = connectByPrefix(forwarderPrefix(kForRunners, root));
  return connections.empty() ? Fd() : std::move(connections.front());
}

}  // namespace cctl::shim
