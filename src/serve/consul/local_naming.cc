#include "serve/consul/local_naming.h"

#include <poll.h>
#include <sys/inotify.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <nlohmann/json.hpp>

#include "base/file.h"
#include "model/core/host_paths.h"

namespace cctl::serve {
namespace {

constexpr size_t kMostNamingWatches = 1'024;
constexpr Millis kShimAnswersWithin{500};
constexpr Millis kRolesKnownWithin{2'500};  // a little more than the shim's probe of a member
constexpr int kReconnectEveryMs = 25;
constexpr int kMaintainEveryMs = 1'000;

// Skips what it cannot read.
CatalogMembers membersInEntry(const Json& service) {
  CatalogMembers members;
  const auto list = service.find("endpoints");
  if (list == service.end()) return members;
  for (const Json& one : *list)
    if (auto endpoint = parseEndpoint(one))
      members.push_back({std::move(*endpoint), one.value("primary", Json()) == true});
  return members;
}

// False at the end of the connection.
bool receiveAvailable(const Fd& socket, std::string& input) {
  std::array<char, 16'384> buffer{};
  const ssize_t got = ::recv(socket.get(), buffer.data(), buffer.size(), 0);
  if (got > 0) input.append(buffer.data(), static_cast<size_t>(got));
  return got > 0 || (got < 0 && (errno == EAGAIN || errno == EINTR));
}

std::optional<std::vector<LocalInstance>> parseLocalInstances(const std::string& line) {
  const Result<Json> json = parseJson(line);
  if (!json) return std::nullopt;
  std::vector<LocalInstance> instances;
  try {
    for (const Json& one : json->at("instances")) {
      LocalInstance& instance = instances.emplace_back();
      one.at("ports").get_to(instance.ports);
      if (one.contains("inside_ports")) one.at("inside_ports").get_to(instance.inside_ports);
    }
  } catch (const Json::exception&) {
    return std::nullopt;
  }
  return instances;
}

}  // namespace

LocalNaming::LocalNaming(std::string root, Millis unused_watch_lasts)
    : root_(std::move(root)),
      unused_watch_lasts_(unused_watch_lasts),
      thread_([this] { follow(); }) {}

LocalNaming::~LocalNaming() {
  stopping_.cancel();
  thread_.join();
}

// Never blocks. The result is closed if the shim takes no connection now.
Fd LocalNaming::request(const char* verb, const ServiceName& service) const {
  sockaddr_un address{};
  address.sun_family = AF_UNIX;
  paths::namingSocket(root_).copy(address.sun_path, sizeof(address.sun_path) - 1);
  Fd socket(::socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0));
  const std::string line = dumpJson(Json{{verb, service.str()}}) + "\n";
  if (::connect(socket.get(), reinterpret_cast<const sockaddr*>(&address), sizeof address) != 0 ||
      ::send(socket.get(), line.data(), line.size(), MSG_NOSIGNAL) != std::ssize(line))
    return {};
  return socket;
}

std::shared_ptr<LocalNaming::Watch> LocalNaming::watch(const ServiceName& service,
                                                       const CancelToken& cancel) {
  std::unique_lock lock(mutex_);
  if (!watches_.contains(service)) {
    makeRoom();
    watches_[service] = std::make_shared<Watch>();
    watch_added_.notify();
  }
  std::shared_ptr<Watch> watch = watches_.at(service);
  watch->used_ = std::chrono::steady_clock::now();
  const Deadline for_answer = Deadline::in(kShimAnswersWithin);
  const Deadline for_roles = Deadline::in(kRolesKnownWithin);
  while (!watch->members_ && !cancel.cancelled()) {
    const Deadline deadline = watch->awaits_roles_ ? for_roles : for_answer;
    const auto changed = watch->changed.next();
    lock.unlock();
    const auto stored = awaitToken(*changed, deadline, cancel) ? nullptr : all();
    lock.lock();
    if (stored && !watch->members_ && !cancel.cancelled())
      watch->members_ = stored->contains(service) ? stored->at(service) : CatalogMembers();
  }
  return watch;
}

// Names that nobody has heard of go first, so that asking for many displaces no real service.
void LocalNaming::makeRoom() {
  if (watches_.size() < kMostNamingWatches) return;
  const auto least = std::ranges::min_element(watches_, {}, [](const auto& one) {
    const Watch& watch = *one.second;
    return std::tuple(one.second.use_count(), watch.members_ && !watch.members_->empty(),
                      watch.used_);
  });
  watches_.erase(least);
}

CatalogMembers LocalNaming::membersOf(const Watch& watch) const {
  const std::lock_guard lock(mutex_);
  return watch.members_.value_or(CatalogMembers());
}

std::shared_ptr<const LocalNaming::AllServices> LocalNaming::all() {
  const std::lock_guard lock(file_mutex_);
  const std::string path = paths::registryFile(root_);
  const std::string stamp = stampOf(path);
  if (stamp == file_stamp_) return all_;
  const Result<std::string> text = readFile(path, size_t{256} << 20U);
  const Result<Json> json = text ? parseJson(*text) : Result<Json>(fail(text.error()));
  if (!json || !json->contains("services")) return all_;
  AllServices services;
  for (const auto& [name, service] : json->at("services").items())
    services[ServiceName(name)] = membersInEntry(service);
  file_stamp_ = stamp;
  return all_ = std::make_shared<const AllServices>(std::move(services));
}

std::optional<std::vector<LocalInstance>> LocalNaming::instancesHere(
    const ServiceName& service, const CancelToken& cancel) const {
  const Fd socket = request("local", service);
  const Deadline deadline = Deadline::in(kShimAnswersWithin * 4);
  for (std::string line; socket && !deadline.passed() && !cancel.cancelled();) {
    std::array fds{pollfd{socket.get(), POLLIN, 0}, pollfd{cancel.fd(), POLLIN, 0}};
    ::poll(fds.data(), fds.size(), deadline.pollTimeout());
    if (!receiveAvailable(socket, line)) break;
    if (line.ends_with('\n')) return parseLocalInstances(line);
  }
  return std::nullopt;
}

void LocalNaming::follow() {
  const Fd files(::inotify_init1(IN_NONBLOCK | IN_CLOEXEC));
  ::inotify_add_watch(files.get(), paths::registryDir(root_).c_str(), IN_MOVED_TO);
  for (std::string stamp; !stopping_.cancelled();) {
    const auto added = watch_added_.next();
    const std::vector<std::shared_ptr<Watch>> watches = maintainWatches();
    std::vector<pollfd> fds;
    fds.reserve(watches.size() + 3);
    for (const auto& watch : watches) fds.push_back({watch->socket_.get(), POLLIN, 0});
    const bool lacks_shim = std::ranges::count(fds, -1, &pollfd::fd) > 0;
    for (const int fd : {stopping_.fd(), added->fd(), files.get()}) fds.push_back({fd, POLLIN, 0});
    ::poll(fds.data(), fds.size(), lacks_shim ? kReconnectEveryMs : kMaintainEveryMs);
    for (size_t i = 0; i < watches.size(); ++i)
      if (fds[i].revents != 0) read(*watches[i]);
    // A shim that ends each connection at once must not keep this loop busy.
    if (std::ranges::any_of(watches, [](const auto& watch) { return !watch->socket_; }))
      pauseFor(Millis(kReconnectEveryMs), stopping_);
    for (std::array<char, 4'096> events{}; ::read(files.get(), events.data(), events.size()) > 0;) {
    }
    if (std::string now = stampOf(paths::registryFile(root_)); std::exchange(stamp, now) != now)
      all_changed_.notify();
  }
}

// Ends the unused watches, and connects the others. Only follow() touches their sockets.
std::vector<std::shared_ptr<LocalNaming::Watch>> LocalNaming::maintainWatches() {
  const SteadyTime now = std::chrono::steady_clock::now();
  const std::lock_guard lock(mutex_);
  for (const auto& [service, watch] : watches_)
    if (watch.use_count() > 1) watch->used_ = now;
  std::erase_if(watches_,
                [&](const auto& one) { return now - one.second->used_ > unused_watch_lasts_; });
  std::vector<std::shared_ptr<Watch>> watches;
  watches.reserve(watches_.size());
  for (const auto& [service, watch] : watches_) {
    if (!watch->socket_) watch->socket_ = request("watch", service);
    watches.push_back(watch);
  }
  return watches;
}

// Only the newest whole line counts.
void LocalNaming::read(Watch& watch) {
  if (!receiveAvailable(watch.socket_, watch.input_)) {
    watch.socket_.reset();
    watch.input_.clear();
  }
  const size_t end = watch.input_.rfind('\n');
  if (end == std::string::npos) return;
  const std::string lines = watch.input_.substr(0, end);
  watch.input_.erase(0, end + 1);
  const Result<Json> json = parseJson(lines.substr(lines.rfind('\n') + 1));
  if (!json || !json->contains("endpoints")) return;
  const std::lock_guard lock(mutex_);
  watch.awaits_roles_ = json->contains("roles_pending");
  if (!watch.awaits_roles_) watch.members_ = membersInEntry(*json);
  watch.changed.notify();
}

}  // namespace cctl::serve
