#include "serve/consul/agent.h"

#include <poll.h>

#include <algorithm>
#include <nlohmann/json.hpp>

#include "base/split.h"
#include "base/url.h"
#include "model/config/inventory.h"
#include "model/core/utf8.h"

namespace cctl::serve {
namespace {

// Blocking queries leave a quarter of the connections to other requests.
constexpr size_t kMostAgentConnections = 1'024;
constexpr size_t kMostBlockingQueries = 768;
constexpr size_t kMostRegistrations = 512;
constexpr size_t kMostRegisteredTagBytes = 2'048;
constexpr size_t kMostLogLinesPerHour = 1'000;
constexpr char kAgentAddress[] = "127.0.0.1:8500";
constexpr char kIndexOfKeys[] = "1";  // there are none, so it never changes

// What one evaluation of a query reads: either one watched service, or all of registry.json.
class HostCatalog final : public CatalogSource {
 public:
  HostCatalog(const ConsulAgentConfig& config, std::shared_ptr<const LocalNaming::AllServices> all)
      : config_(config), all_(std::move(all)) {}

  std::string datacenter() const override { return config_.cluster; }
  const ConsulNames& names() const override { return config_.names; }

  std::map<HostName, std::string> addresses() const override {
    std::map<HostName, std::string> found;
    for (const auto& [service, members] : *all_)
      for (const CatalogMember& one : members) found[one.endpoint.host] = one.endpoint.address;
    return found;
  }

  std::map<std::string, std::string> labelsOf(const HostName& host) const override {
    return valueOrEmpty(config_.labels, host.str());
  }

  std::vector<ServiceName> services() const override {
    std::vector<ServiceName> found;
    for (const auto& [service, members] : *all_)
      if (service.str() != kConsulService) found.push_back(service);
    return found;
  }

  std::vector<std::string> tagsOf(const ServiceName& service) const override {
    return valueOrEmpty(config_.tags, service.str());
  }

  CatalogMembers membersOf(const ServiceName& service) const override {
    return valueOrEmpty(*all_, service);
  }

 private:
  template <typename Key, typename Value>
  static Value valueOrEmpty(const std::map<Key, Value>& map, const Key& key) {
    const auto found = map.find(key);
    return found == map.end() ? Value() : found->second;
  }

  const ConsulAgentConfig& config_;
  const std::shared_ptr<const LocalNaming::AllServices> all_;
};

// Clients expect these headers also on answers that never block.
http::Response agentResponse(int status, std::string body, const std::string& index = "1") {
  return {status,
          {{"Content-Type", "application/json"},
           {"X-Consul-Index", index},
           {"X-Consul-KnownLeader", "true"},
           {"X-Consul-LastContact", "0"}},
          std::move(body)};
}

http::Response agentJson(const Json& json) { return agentResponse(200, dumpJson(json)); }

http::Response agentError(int status, const std::string& text) {
  return {status, {{"Content-Type", "text/plain; charset=utf-8"}}, text + "\n"};
}

// Any other name may be that of a web page which has made it resolve to loopback.
bool isOwnHostName(const std::string& header, const ConsulAgentConfig& config) {
  const Result<Authority> authority = parseAuthority(header);
  if (!authority) return false;
  const std::string address = readIpAddress(authority->host).value_or("");
  return authority->host == "localhost" || address.starts_with("127.") || address == "::1" ||
         config.link_names.contains(authority->host);
}

bool startsWithSegments(const std::vector<std::string>& path,
                        std::initializer_list<std::string_view> start) {
  return path.size() >= start.size() && std::equal(start.begin(), start.end(), path.begin());
}

// Clients add empty segments, and IDs may have encoded slashes. No path here names a file.
Result<std::vector<std::string>> agentPathOf(std::string_view target) {
  std::vector<std::string> path;
  for (const std::string_view part : splitAt(target.substr(0, target.find('?')), "/")) {
    if (part.empty()) continue;
    CCTL_TRY(path.emplace_back(), percentDecoded(part));
  }
  if (!startsWithSegments(path, {"v1"})) return fail(Code::kNotFound, "no such path");
  path.erase(path.begin());
  return path;
}

Result<ConsulQuery> agentQueryOf(const std::string& target) {
  return parseConsulQuery("/" + target.substr(std::min(target.find('?'), target.size())));
}

// Only the shim follows a primary. While it hangs, the last one may have become a standby.
Result<void> requireCurrentRoles(const LocalNaming& naming, const ServiceName& service,
                                 const CatalogMembers& members, const CancelToken& gone) {
  if (members.empty() || members.front().endpoint.primary_probe.empty()) return {};
  const Deadline for_new_shim = Deadline::in(Millis(2'000));
  while (!naming.instancesHere(service, gone))
    if (for_new_shim.passed() || !pauseFor(Millis(50), gone))
      return fail(Code::kRefused, "the primary of {} is unknown: this host's shim does not answer",
                  service);
  return {};
}

void awaitAnyToken(std::initializer_list<const CancelToken*> tokens, Deadline deadline) {
  std::vector<pollfd> fds;
  for (const CancelToken* token : tokens) fds.push_back({token->fd(), POLLIN, 0});
  ::poll(fds.data(), fds.size(), deadline.pollTimeout());
}

}  // namespace

ConsulAgent::ConsulAgent(std::string host, ConsulAgentConfig config, LocalNaming& naming, Log log)
    : host_(std::move(host)),
      naming_(naming),
      log_(std::move(log)),
      waiting_(kMostBlockingQueries),
      config_(std::make_shared<const ConsulAgentConfig>(std::move(config))) {}

http::ServerOptions ConsulAgent::serverOptions() {
  http::ServerOptions options;
  options.limits.connections = kMostAgentConnections;
  options.limits.write = Millis(2'000);
  // A client could send a request on an idle connection just as a stopping agent closes it.
  options.keeps_alive = false;
  return options;
}

void ConsulAgent::setConfig(ConsulAgentConfig config) {
  const std::lock_guard lock(mutex_);
  config_ = std::make_shared<const ConsulAgentConfig>(std::move(config));
  refusal_.clear();
  reconfigured_.notify();
}

std::shared_ptr<const ConsulAgentConfig> ConsulAgent::config() const {
  const std::lock_guard lock(mutex_);
  return config_;
}

std::string ConsulAgent::lastRefusal() const {
  const std::lock_guard lock(mutex_);
  return refusal_;
}

// Clients repeat their requests, so a line is logged once an hour.
void ConsulAgent::logOnce(const std::string& line) {
  std::unique_lock lock(mutex_);
  if (const auto now = std::chrono::steady_clock::now();
      now - logged_since_ > std::chrono::hours(1)) {
    logged_.clear();
    logged_since_ = now;
  }
  const bool is_new = logged_.size() < kMostLogLinesPerHour &&
                      logged_.insert(std::hash<std::string>()(line)).second;
  lock.unlock();
  if (is_new) log_(line);
}

http::Response ConsulAgent::answer(const http::Request& request, const CancelToken& gone) {
  if (const auto host = http::findHeader(request.headers, "host");
      host && !isOwnHostName(*host, *config()))
    return agentError(403, fmt::format("the Host header must be 127.0.0.1, localhost, or the name "
                                       "of a link to the agent; after adding a link, run "
                                       "'clusterctl apply {}'",
                                       kConsulService));
  Result<http::Response> response = route(request, gone);
  if (response) return std::move(*response);
  const Error& error = response.error();
  logOnce(error.message);
  // Spring ignores a 4xx answer to a write.
  if (request.method != "GET" || error.code == Code::kRefused)
    return agentError(500, error.message);
  return agentError(error.code == Code::kNotFound ? 404 : 400, error.message);
}

Result<http::Response> ConsulAgent::route(const http::Request& request, const CancelToken& gone) {
  CCTL_TRY(const Path path, agentPathOf(request.target));
  // Older libraries send heartbeats and deregistrations with GET.
  const bool is_write = request.method != "GET" || startsWithSegments(path, {"agent", "check"}) ||
                        startsWithSegments(path, {"agent", "service", "deregister"});
  return is_write ? write(path, request, gone) : read(path, request, gone);
}

Result<http::Response> ConsulAgent::read(const Path& path, const http::Request& request,
                                         const CancelToken& gone) {
  if (startsWithSegments(path, {"kv"})) return readKey(request.target, gone);
  const std::string last = path.size() == 3 ? path.back() : "";
  const auto is = [&](std::string_view first, std::string_view second, size_t size) {
    return path.size() == size && startsWithSegments(path, {first, second});
  };
  const auto of_service = [&](Json (Catalog::*select)(const std::string&) const) {
    return queryCatalog(
        request, last, [&](const Catalog& catalog) { return (catalog.*select)(last); }, gone);
  };
  if (is("health", "service", 3)) return of_service(&Catalog::health);
  if (is("health", "checks", 3)) return of_service(&Catalog::checksOf);
  if (is("catalog", "service", 3)) return of_service(&Catalog::service);
  if (is("catalog", "services", 2)) return queryCatalog(request, "", &Catalog::services, gone);
  if (is("catalog", "nodes", 2)) return queryCatalog(request, "", &Catalog::nodes, gone);
  if (is("health", "state", 3)) {
    CCTL_CHECK(checkConsulState(last));
    return queryCatalog(
        request, "", [&](const Catalog& catalog) { return catalog.checksIn(last); }, gone);
  }
  if (is("catalog", "datacenters", 2)) return agentJson(Json::array({config()->cluster}));
  if (is("status", "leader", 2)) return agentJson(kAgentAddress);
  if (is("status", "peers", 2)) return agentJson(Json::array({kAgentAddress}));
  if (is("agent", "self", 2))
    return agentJson(consulAgentJson(config()->cluster, host_, /*is_server=*/false));
  if (is("agent", "checks", 2)) return agentJson(Json::object());
  if (is("agent", "services", 2)) return agentJson(registrations());
  if (is("agent", "service", 3)) {
    const Json all = registrations();
    return all.contains(last) ? agentJson(all.at(last)) : agentError(404, "unknown service ID");
  }
  return fail(Code::kNotFound, "GET /v1/{} is not supported by clusterctl's agent",
              printable(fmt::format("{}", fmt::join(path, "/"))));
}

Result<http::Response> ConsulAgent::write(const Path& path, const http::Request& request,
                                          const CancelToken& gone) {
  http::Response done = agentResponse(200, "");
  if (path == Path{"agent", "service", "register"}) {
    CCTL_CHECK(registerService(request.body, gone));
    return done;
  }
  const std::string id =
      path.size() > 3 ? fmt::format("{}", fmt::join(path.begin() + 3, path.end(), "/")) : "";
  if (startsWithSegments(path, {"agent", "service", "deregister"})) {
    const std::lock_guard lock(mutex_);
    std::erase_if(registered_, [&](const Registration& one) { return one.id == id; });
    return done;
  }
  for (const char* verb : {"pass", "warn", "fail", "update", "register", "deregister"}) {
    if (!startsWithSegments(path, {"agent", "check", verb})) continue;
    if (path[2] == "fail" || (path[2] == "update" && request.body.contains("\"critical\"")))
      logOnce(fmt::format(
          "the check \"{}\" reports a failure, which withdraws nothing; use `health.ready`",
          printable(id)));
    return done;
  }
  return fail(Code::kRefused,
              "{} /v1/{} is not supported: clusterctl's agent stores no keys, sessions or events, "
              "and changes no endpoint; use templates for settings, and 'clusterctl drain' for "
              "maintenance",
              printable(request.method), printable(fmt::format("{}", fmt::join(path, "/"))));
}

Result<http::Response> ConsulAgent::queryCatalog(const http::Request& request,
                                                 const std::string& name, const Select& select,
                                                 const CancelToken& gone) {
  CCTL_TRY(const ConsulQuery query, agentQueryOf(request.target));
  // "dc1" is Consul's default, which many programs have in their settings.
  if (const std::string cluster = config()->cluster;
      !query.datacenter.empty() && query.datacenter != cluster && query.datacenter != "dc1")
    return fail(Code::kRefused, "there is no datacenter \"{}\"; this one is \"{}\"",
                printable(query.datacenter), cluster);
  const std::string key = consulQueryKey(request.target, query);
  const Deadline deadline = Deadline::in(query.wait);
  for (std::optional<WaitingRoom::Seat> seat;;) {
    const auto reconfigured = reconfigured_.next();
    const auto settings = config();
    const ServiceName service = resolveConsulName(settings->names, name).service;
    const auto watch = parseServiceName(service.str()) ? naming_.watch(service, gone) : nullptr;
    if (watch) CCTL_CHECK(requireCurrentRoles(naming_, service, naming_.membersOf(*watch), gone));
    const auto changed = (watch ? watch->changed : naming_.allChanged()).next();
    bool is_known = name.empty();
    auto [index, body] = index_.answer(key, [&] {
      LocalNaming::AllServices one;
      if (watch) is_known = !(one[service] = naming_.membersOf(*watch)).empty();
      const HostCatalog source(
          *settings, name.empty() ? naming_.all()
                                  : std::make_shared<LocalNaming::AllServices>(std::move(one)));
      return dumpJson(select(Catalog(source, query, Catalog::Listing::kUsable)));
    });
    if (query.index != std::to_string(index) || deadline.passed() || gone.cancelled() ||
        (seat && seat->released().cancelled()))
      return agentResponse(200, std::move(body), std::to_string(index));
    if (!seat) seat.emplace(waiting_, is_known ? service.str() : "unknown services");
    awaitAnyToken({changed.get(), reconfigured.get(), &seat->released(), &gone}, deadline);
  }
}

// Spring looks for settings when it starts, and then watches them.
Result<http::Response> ConsulAgent::readKey(const std::string& target, const CancelToken& gone) {
  CCTL_TRY(const ConsulQuery query, agentQueryOf(target));
  if (query.index == kIndexOfKeys) {
    const WaitingRoom::Seat seat(waiting_, "all keys");
    awaitToken(seat.released(), Deadline::in(query.wait), gone);
  }
  return agentResponse(404, "", kIndexOfKeys);
}

// Without an answer from the shim, nothing shows that the registration is wrong.
Result<void> ConsulAgent::registerService(const std::string& body, const CancelToken& gone) {
  CCTL_TRY(Registration registration, parseRegistration(body));
  const auto settings = config();
  const ServiceName service = resolveConsulName(settings->names, registration.name).service;
  const auto instances = parseServiceName(service.str())
                             ? naming_.instancesHere(service, gone)
                             : std::optional(std::vector<LocalInstance>());
  const Result<std::vector<std::string>> remarks =
      instances ? checkRegistration(registration, *settings, *instances)
                : std::vector<std::string>();
  for (const std::string& remark : remarks.value_or(std::vector<std::string>())) logOnce(remark);

  const std::lock_guard lock(mutex_);
  if (!remarks) {
    refused_name_ = registration.name;
    refusal_ = remarks.error().message;
    return fail(remarks.error());
  }
  if (refused_name_ == registration.name) refusal_.clear();
  if (dumpJson(registration.tags).size() > kMostRegisteredTagBytes) registration.tags = {};
  std::erase_if(registered_, [&](const Registration& one) { return one.id == registration.id; });
  if (registered_.size() >= kMostRegistrations) registered_.erase(registered_.begin());
  registered_.push_back(std::move(registration));
  return {};
}

Json ConsulAgent::registrations() const {
  const std::lock_guard lock(mutex_);
  Json all = Json::object();
  for (const Registration& one : registered_)
    all[one.id] = {{"ID", one.id},           {"Service", one.name}, {"Tags", one.tags},
                   {"Address", one.address}, {"Port", one.port},    {"Meta", Json::object()}};
  return all;
}

}  // namespace cctl::serve
