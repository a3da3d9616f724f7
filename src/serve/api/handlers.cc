#include "serve/api/handlers.h"

#include <nlohmann/json.hpp>

namespace cctl::serve {
namespace {

int statusOf(Code code) {
  switch (code) {
    case Code::kUsage:
    case Code::kBadInput:
      return 400;
    case Code::kNotFound:
      return 404;
    case Code::kConflict:
    case Code::kLocked:
    case Code::kRefused:
      return 409;
    case Code::kNoQuorum:
    case Code::kUnreachable:
    case Code::kCancelled:
      return 503;
    case Code::kTimeout:
      return 504;
    default:
      return 500;
  }
}

}  // namespace

Error noSuchService(const std::string& name) {
  return {Code::kNotFound, fmt::format("there is no service \"{}\"; see /api/v1/services", name)};
}

Error noSuchHost(const std::string& name) {
  return {Code::kNotFound, fmt::format("there is no host \"{}\"; see /api/v1/hosts", name)};
}

Result<void> requireLoaded(const ClusterSnapshot& snapshot) {
  if (snapshot.master.loaded) return {};
  return fail(Code::kNoQuorum, "this master has not read the registry yet; try again");
}

Result<ServiceName> Call::knownService(const std::string& name) const {
  ServiceName service(name);
  const ClusterModel& model = api.cluster.model();
  if (model.service(service) || model.inventory()->findService(service) ||
      api.summaries.current()->services.contains(service))
    return service;
  return fail(noSuchService(name));
}

Result<HostName> Call::knownHost(const std::string& name) const {
  if (api.cluster.model().host(HostName(name))) return HostName(name);
  return fail(noSuchHost(name));
}

Result<void> Call::checkFilteredNames() const {
  if (filter.service) CCTL_CHECK(knownService(filter.service->str()));
  if (filter.host) CCTL_CHECK(knownHost(filter.host->str()));
  return {};
}

size_t Call::countHosts() const {
  return filter.host ? 1 : api.cluster.model().inventory()->hosts.size();
}

Result<std::shared_ptr<void>> Call::takeThreads(size_t hosts) const {
  constexpr size_t kHostsAtOnce = 64;
  constexpr Millis kPatience{10'000};
  auto threads =
      api.reader_threads.take(std::min(hosts, kHostsAtOnce), Deadline::in(kPatience), gone);
  if (!threads)
    return fail(Code::kUnreachable, "this master is busy with other readers; try again");
  return threads;
}

http::Response jsonResponse(const Json& body, int status) {
  return {status,
          {{"Content-Type", "application/json"}, {"Cache-Control", "no-store"}},
          dumpJson(body) + "\n"};
}

http::Response errorResponse(int status, const std::string& message) {
  http::Response response = jsonResponse({{"format", 1}, {"error", message}}, status);
  if (status == 401) response.headers.emplace_back("WWW-Authenticate", "Bearer");
  if (status == 429 || status == 503) response.headers.emplace_back("Retry-After", "1");
  return response;
}

http::Response errorResponse(const Error& error) {
  http::Response response = errorResponse(statusOf(error.code), error.message);
  response.body = dumpJson(apiErrorJson(error)) + "\n";
  return response;
}

Json apiErrorJson(const Error& error) {
  return {{"format", 1}, {"error", error.message}, {"code", codeName(error.code)}};
}

http::Response eventStreamResponse(std::function<void(const http::BodyWriter&)> stream) {
  // The last header turns off buffering in nginx.
  return {200,
          {{"Content-Type", "text/event-stream"},
           {"Cache-Control", "no-store"},
           {"X-Accel-Buffering", "no"}},
          "",
          std::move(stream)};
}

void Page::add(const Json& item) {
  if (!items_.empty()) items_ += ',';
  items_ += dumpJson(item);
}

http::Response Page::response(const std::string& key) const {
  return response(key, Json::object());
}

http::Response Page::response(const std::string& key, Json others) const {
  others.erase(key);
  others["format"] = 1;
  others["total"] = total_;
  others["offset"] = offset_;
  http::Response page = jsonResponse(others);
  page.body.insert(1, fmt::format("\"{}\":[{}],", key, items_));
  return page;
}

}  // namespace cctl::serve
