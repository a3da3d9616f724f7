#include "shim/control/record_requests.h"

#include <sys/stat.h>

#include <charconv>

#include "base/file.h"
#include "model/core/host_paths.h"
#include "model/core/names.h"
#include "shim/logs/log_file.h"
#include "shim/logs/past_secrets.h"
#include "shim/records/client_sources.h"

namespace cctl::shim {
namespace {

// Reads one day in each turn of the loop.
class UsesQuery final : public Request {
 public:
  UsesQuery(EventLoop& loop, const UseLog& log, protocol::UsesRequest request, Responder responder)
      : loop_(loop), log_(log), request_(std::move(request)), responder_(std::move(responder)) {}

  void begin() { readFrom(std::max(request_.since, loop_.clock().wall() - protocol::kUsesKept)); }

 private:
  void readFrom(WallTime time) {
    const WallTime midnight = std::chrono::floor<std::chrono::days>(time);
    if (midnight > loop_.clock().wall()) return responder_.reply(protocol::encodeReply(reply_));
    log_.read(request_, midnight, reply_);
    next_ = loop_.after(Millis(1), [this, midnight] { readFrom(midnight + std::chrono::days(1)); });
  }

  EventLoop& loop_;
  const UseLog& log_;
  const protocol::UsesRequest request_;
  const Responder responder_;
  protocol::UsesReply reply_;
  Timer next_;
};

std::vector<std::string> namesIn(const std::string& dir) {
  return listDir(dir).value_or(std::vector<std::string>());
}

std::optional<WallTime> lastChangeOf(const std::string& path) {
  struct stat info{};
  if (::lstat(path.c_str(), &info) != 0) return std::nullopt;
  return WallTime(std::chrono::seconds(info.st_mtime + 1));
}

// nullopt if the instance has never written a line here.
std::optional<WallTime> lastWriteOf(const std::string& root, const protocol::InstanceRef& ref) {
  if (!parseServiceName(ref.service)) return std::nullopt;
  return lastChangeOf(paths::currentLog(root, ref.service, ref.index));
}

// The directory of an instance stays when the instance moves or is removed.
std::vector<protocol::InstanceRef> instancesOnDisk(const std::string& root,
                                                   const std::string& service) {
  std::vector<protocol::InstanceRef> found;
  for (const std::string& name : namesIn(paths::instancesDir(root, service))) {
    protocol::InstanceRef ref{service, -1};
    std::from_chars(name.data(), name.data() + name.size(), ref.index);
    if (name == std::to_string(ref.index)) found.push_back(std::move(ref));
  }
  return found;
}

KeptRequest onLogList(const Parts& parts, const protocol::LogListRequest& request,
                      const Responder& responder) {
  const std::string& root = parts.host.root;
  const WallTime now = parts.host.loop.clock().wall();
  protocol::LogListReply reply;
  for (const std::string& service : namesIn(paths::servicesDir(root))) {
    if (!request.service.empty() && service != request.service) continue;
    for (const protocol::InstanceRef& ref : instancesOnDisk(root, service)) {
      const bool is_here = parts.supervisor.logOf(ref) != nullptr;
      // The removal of an instance deletes entries of its directory.
      const auto left = lastChangeOf(paths::instanceDir(root, service, ref.index));
      reply.stays.push_back({ref, is_here ? now : left.value_or(now)});
      if (const auto written = lastWriteOf(root, ref))
        reply.logs.push_back({ref, *written, is_here || canMaskFormerLog(root, ref)});
    }
  }
  responder.reply(protocol::encodeReply(reply));
  return nullptr;
}

}  // namespace

void dropSecretsOfFormerLogs(const Parts& parts, const std::string& service) {
  const std::string& root = parts.host.root;
  if (!parseServiceName(service) || exists(paths::serviceSecretsDir(root, service))) return;
  for (const protocol::InstanceRef& ref : instancesOnDisk(root, service))
    if (!parts.supervisor.logOf(ref) && !readPastSecrets(root, ref).empty())
      std::ignore = removePastSecrets(root, ref);
}

std::shared_ptr<LogFile> openFormerLog(const Host& host, const protocol::LogsRequest& request) {
  const protocol::InstanceRef& instance = request.instance;
  if (!lastWriteOf(host.root, instance) ||
      (request.masked && !canMaskFormerLog(host.root, instance)))
    return nullptr;
  auto log = std::make_shared<LogFile>(paths::logDir(host.root, instance.service, instance.index),
                                       LogLimits{}, host.loop.clock());
  log->close();
  return log;
}

void addRecordRequests(Router& router, const Parts& parts, Records& records, Links& links) {
  records.onSample([&parts, &records, &links] {
    for (const auto& [service, address] : sampleDirectPeers(parts.supervisor.running()))
      records.addUse(service, protocol::kDirectUse, address, 1);
    links.status("", [&records](const std::vector<protocol::LinkStatus>& found) {
      for (const protocol::LinkStatus& link : found)
        if (link.open > 0) records.addUse(link.target, protocol::kLinkUse, link.service, 0);
    });
  });
  router.add(parts, onLogList);
  router.add<protocol::SeriesRequest>(
      [&parts, &records](const protocol::SeriesRequest& request, const Responder& responder) {
        const WallTime now = parts.host.loop.clock().wall();
        records.series().write(now);
        responder.reply(protocol::encodeReply(records.series().read(request, now)));
        return KeptRequest();
      });
  router.add<protocol::UsesRequest>([&parts, &records, &links](const protocol::UsesRequest& request,
                                                               const Responder& responder) {
    auto query = std::make_shared<UsesQuery>(parts.host.loop, records.uses(), request, responder);
    records.sample();
    // The forwarder sends its pending counts before it answers.
    links.status("", [weak = std::weak_ptr(query)](const auto&) {
      if (const auto alive = weak.lock()) alive->begin();
    });
    return KeptRequest(query);
  });
}

}  // namespace cctl::shim
