#include "serve/api/api_server.h"

#include <algorithm>
#include <atomic>

#include "base/split.h"
#include "base/url.h"
#include "http/request.h"
#include "http/server.h"
#include "serve/api/await_model.h"
#include "serve/api/rate_limiter.h"
#include "serve/api/routes.h"
#include "serve/page/assets.h"

namespace cctl::serve {
namespace {

constexpr int kRequestsPerSecond = 200;
constexpr int kRequestBurst = 1'000;
constexpr size_t kMostConnections = 1'024;
constexpr int kMostHostRequests = 128;  // at a time, including log streams

const http::Headers& securityHeaders() {
  static const http::Headers headers = {
      {"Content-Security-Policy",
       "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self' data:; "
       "font-src 'self'; connect-src 'self'; base-uri 'none'; form-action 'none'; "
       "frame-ancestors 'none'"},
      {"X-Content-Type-Options", "nosniff"},
      {"X-Frame-Options", "DENY"},
      {"Referrer-Policy", "no-referrer"},
      {"Cross-Origin-Resource-Policy", "same-origin"},
      {"Cross-Origin-Opener-Policy", "same-origin"}};
  return headers;
}

bool isWildcard(const std::string& address) { return address == "0.0.0.0" || address == "::"; }

Result<Authority> listenAddress(const ApiOptions& options) {
  Result<Authority> parsed = parseAuthority(options.listen);
  if (parsed && parsed->host == "localhost") parsed->host = "127.0.0.1";
  const auto address = parsed && parsed->port ? readIpAddress(parsed->host) : std::nullopt;
  if (!address)
    return fail(
        Code::kUsage,
        "--listen {}: expected an IP address and a port, such as 127.0.0.1:8470 or [::1]:8470",
        options.listen);
  return Authority{*address, parsed->port};
}

// Browsers say where a request comes from; other clients send neither header.
bool isCrossSite(const http::Headers& headers) {
  if (const auto site = http::findHeader(headers, "sec-fetch-site"))
    return *site != "same-origin" && *site != "none";
  const auto origin = http::findHeader(headers, "origin");
  const std::string host = http::findHeader(headers, "host").value_or("");
  return origin && *origin != "http://" + host && *origin != "https://" + host;
}

// Only Consul's paths take a token in the query. As in Consul, it overrides the headers.
std::string credentialOf(const http::Headers& headers, const http::RequestTarget& target) {
  const bool is_consul = !target.path.empty() && target.path.front() == "v1";
  if (const auto token = http::findHeader(target.query, "token");
      is_consul && token && !token->empty())
    return *token;
  constexpr std::string_view kScheme = "bearer ";
  const std::string value = http::findHeader(headers, "authorization").value_or("");
  if (http::lowerCase(value).starts_with(kScheme))
    return value.substr(std::min(value.find_first_not_of(' ', kScheme.size()), value.size()));
  return http::findHeader(headers, "x-consul-token").value_or("");
}

// "gzip;q=0" refuses it (RFC 9110, 12.5.3).
bool acceptsGzip(const http::Headers& headers) {
  std::string codings = http::lowerCase(http::findHeader(headers, "accept-encoding").value_or(""));
  std::erase(codings, ' ');
  const auto list = splitAt(codings, ",");
  return std::any_of(list.begin(), list.end(), [](std::string_view one) {
    return one == "gzip" ||
           (one.starts_with("gzip;q=") && one.find_first_of("123456789") != std::string_view::npos);
  });
}

std::optional<http::Response> pageResponse(const http::Request& request) {
  const std::string path = request.target.substr(0, request.target.find('?'));
  const auto assets = pageAssets();
  const auto asset = std::find_if(assets.begin(), assets.end(),
                                  [&](const PageAsset& one) { return one.path == path; });
  if (request.method != "GET" || asset == assets.end()) return std::nullopt;
  http::Headers headers = {{"Content-Type", std::string(asset->content_type)},
                           {"ETag", "W/" + std::string(asset->etag)},
                           {"Cache-Control", "no-cache"},
                           {"Vary", "Accept-Encoding"}};
  const std::string cached = http::findHeader(request.headers, "if-none-match").value_or("");
  if (cached == "*" || cached.contains(asset->etag)) return http::Response{304, headers};
  if (asset->gzipped.empty() || !acceptsGzip(request.headers))
    return http::Response{200, headers, std::string(asset->body)};
  headers.emplace_back("Content-Encoding", "gzip");
  return http::Response{200, headers, std::string(asset->gzipped)};
}

struct RouteMatch {
  const Route* route = nullptr;
  std::vector<std::string> captures;
  std::vector<std::string_view> other_methods;  // that the path has
};

RouteMatch matchRoute(const std::string& method, const std::vector<std::string>& path) {
  RouteMatch match;
  for (const Route& route : allRoutes()) {
    auto captures = matchPath(route.pattern, path);
    if (captures && route.method == method) return {&route, std::move(*captures), {}};
    if (captures) match.other_methods.push_back(route.method);
    if (captures && route.method == "GET") match.other_methods.emplace_back("HEAD");
  }
  return match;
}

http::Response noSuchRoute(const RouteMatch& match) {
  if (match.other_methods.empty())
    return errorResponse(404, "no such path; see /api/v1/openapi.json");
  const std::string allowed = fmt::format("{}", fmt::join(match.other_methods, ", "));
  http::Response response = errorResponse(405, "this path takes only " + allowed);
  response.headers.emplace_back("Allow", allowed);
  return response;
}

bool hasStreamedBody(const std::string& method, const std::string& text) {
  const Result<Url> absolute = parseUrl(text);
  const auto target = http::parseRequestTarget(absolute ? absolute->target : text);
  const Route* route = target ? matchRoute(method, target->path).route : nullptr;
  return route != nullptr && route->streamsBody();
}

Answer runRoute(const Route& route, const http::RequestTarget& target, Call& call) {
  // Consul's parameters may be repeated, so its handlers read the query themselves.
  const bool checks_itself = route.parameters == "*";
  const bool reads_query = checks_itself && route.method == "GET";
  if (!reads_query)
    for (const auto& [name, value] : target.query) CCTL_CHECK(call.parameters.add(name, value));
  if (checks_itself && !reads_query) CCTL_CHECK(call.parameters.addBody(call.request.body));
  if (route.access != Access::kOpen && route.access != Access::kLoginCode) {
    // Without the query, in which Consul's clients may send their token.
    call.text = fmt::format("{} /{}", route.method, fmt::join(target.path, "/"));
    CCTL_TRY(call.demand, demandOf(route, call));
    if (const auto refusal =
            refusalOfDemand(call.principal, call.demand, *call.api.cluster.model().inventory())) {
      // A read that only names no service would hide the hour's real refusal.
      if (call.demand.access != Access::kRead || !call.demand.services.empty())
        call.api.audit.noteRefusal(call.principal.name, call.text, *refusal);
      return errorResponse(403, *refusal);
    }
  }
  if (!checks_itself) {
    CCTL_CHECK(call.parameters.refuseOthers(route.parameters));
    CCTL_TRY(call.filter, filterOf(call.parameters));
  }
  return route.handler(call);
}

class ListeningApi final : public ApiServer {
 public:
  ListeningApi(ClusterAccess& cluster, CommandRunner& runner, ApiOptions options, Authority address)
      : options_(std::move(options)), address_(std::move(address)), state_(cluster, runner) {
    state_.owns_store = options_.owns_store;
  }
  ~ListeningApi() override { state_.stopping.cancel(); }

  Result<void> listen() {
    http::ServerOptions settings;
    settings.address = address_.host;
    settings.port = address_.port.value_or(0);
    settings.tls = {options_.tls_certificate, options_.tls_key};
    settings.limits.connections = kMostConnections;
    settings.headers = securityHeaders();
    settings.streams_body = hasStreamedBody;
    settings.refusal = [](int status, const std::string& reason) {
      return errorResponse(status, reason);
    };
    CCTL_TRY(server_, http::Server::start(settings, std::bind_front(&ListeningApi::handle, this)));
    return {};
  }

  std::string url() const override { return urlFor(address_.host); }
  std::string newLoginLink() override {
    std::string host = isWildcard(address_.host) ? "localhost" : address_.host;
    // A certificate is usually valid for a name, not for the address.
    if (hasTls() && !options_.allowed_hosts.empty()) host = options_.allowed_hosts.front();
    return urlFor(host) + "/#login=" + state_.authenticator.newLoginCode();
  }

 private:
  bool hasTls() const { return !options_.tls_certificate.empty(); }

  std::string urlFor(const std::string& host) const {
    return fmt::format("{}://{}", hasTls() ? "https" : "http",
                       Authority{host, server_->port()}.text());
  }

  bool isRoutedName(const std::string& name) const {
    const auto inventory = state_.cluster.model().inventory();
    return inventory->serve.route && inventory->serve.route->host == name;
  }

  // The ingress adds the visitor's address as the last X-Forwarded-For header.
  std::string clientOf(const http::Request& request) const {
    std::string client = request.peer;
    const auto host = parseAuthority(http::findHeader(request.headers, "host").value_or(""));
    if (!isLoopback(client) || !host || !isRoutedName(host->host)) return client;
    for (const auto& [name, value] : request.headers)
      if (http::lowerCase(name) == "x-forwarded-for" && isIpAddress(value)) client = value;
    return client;
  }

  // Defends against DNS rebinding.
  bool acceptsHost(const std::string& name) const {
    const auto& allowed = options_.allowed_hosts;
    if (allowed.empty() && (hasTls() || options_.behind_proxy)) return true;
    if (isLoopback(name) || name == address_.host || isRoutedName(name)) return true;
    if (isWildcard(address_.host) && isIpAddress(name)) return true;
    return std::any_of(allowed.begin(), allowed.end(),
                       [&](const std::string& one) { return http::lowerCase(one) == name; });
  }

  std::optional<http::Response> refuseHost(const http::Headers& headers) const {
    // A browser always names a host, so a request without one cannot come from a rebound page.
    const auto host = parseAuthority(http::findHeader(headers, "host").value_or(""));
    if (!host || acceptsHost(host->host)) return std::nullopt;
    return errorResponse(
        403, fmt::format("this master does not serve the name {0}; start it with --allow-host {0}",
                         host->host));
  }

  // A master that has just started knows neither the tokens nor the services. One that cannot load
  // them in time answers with what it has.
  void awaitStartUp(const Call& call) {
    if (has_loaded_ || start_up_.passed()) return;
    const auto is_loaded = [](const ClusterSnapshot& one) { return one.master.loaded; };
    has_loaded_ = is_loaded(*awaitModel(call, start_up_, is_loaded));
  }

  // Sets the principal of `call`, or refuses it. `known` is the result of the cached lookup.
  std::optional<http::Response> authenticate(Access access, const std::optional<Principal>& known,
                                             Call& call) {
    if (access == Access::kOpen) return std::nullopt;
    if (isCrossSite(call.request.headers))
      return errorResponse(403, "cross-site requests are not allowed");
    if (call.secret.empty())
      return errorResponse(
          401,
          "send the header 'Authorization: Bearer TOKEN'; 'clusterctl token add' creates a token");
    if (access == Access::kLoginCode) return std::nullopt;
    awaitStartUp(call);
    const Result<std::optional<Principal>> found =
        known ? known : state_.authenticator.findFresh(call.secret, call.gone);
    if (!found) return errorResponse(503, found.error().message);
    if (!*found) return errorResponse(401, "the token is unknown, revoked or expired");
    call.principal = **found;
    return std::nullopt;
  }

  std::shared_ptr<void> takeHostSlot() {
    const bool is_free = ++host_requests_ <= kMostHostRequests;
    const std::shared_ptr<void> slot(&host_requests_, [](std::atomic<int>* count) { --*count; });
    return is_free ? slot : nullptr;
  }

  // Reads from memory are free, because a proxy such as Traefik rereads every service after each
  // change. Each token has its own budget, so that strangers behind the same proxy cannot use it
  // up.
  bool isWithinRate(const http::Request& request, const Route* route,
                    const std::optional<Principal>& known) {
    if (known && route != nullptr && route->method == "GET" && !route->contacts_hosts) return true;
    return limiter_.allows(known ? "token " + known->name : clientOf(request),
                           state_.clock.steady());
  }

  http::Response handle(const http::Request& request, const CancelToken& gone) {
    Call call{state_, request, gone};
    const Result<http::RequestTarget> target = http::parseRequestTarget(request.target);
    const RouteMatch match = target ? matchRoute(request.method, target->path) : RouteMatch();
    const Route* route = match.route;
    call.secret = credentialOf(request.headers, target.value_or(http::RequestTarget()));
    const std::optional<Principal> known = state_.authenticator.find(call.secret);
    if (!isWithinRate(request, route, known))
      return errorResponse(429,
                           fmt::format("the limit is {} requests per second", kRequestsPerSecond));
    if (auto refusal = refuseHost(request.headers)) return *refusal;
    if (!target) return errorResponse(target.error());
    if (auto page = pageResponse(request)) return *page;

    if (auto refusal = authenticate(route != nullptr ? route->access : Access::kRead, known, call))
      return *refusal;
    if (route == nullptr) return noSuchRoute(match);
    if (route->contacts_hosts) {
      call.slot = takeHostSlot();
      if (!call.slot)
        return errorResponse(
            429, fmt::format("{} requests are already waiting for hosts", kMostHostRequests));
    }
    call.captures = match.captures;
    Answer answer = runRoute(*route, *target, call);
    return answer ? std::move(*answer) : errorResponse(answer.error());
  }

  const ApiOptions options_;
  const Authority address_;
  ApiState state_;
  RateLimiter limiter_{kRequestsPerSecond, kRequestBurst};
  std::atomic<int> host_requests_{0};
  const Deadline start_up_ = Deadline::in(kLoadPatience);
  std::atomic<bool> has_loaded_{false};
  std::unique_ptr<http::Server> server_;  // last, so that requests end first
};

}  // namespace

bool isLoopback(const std::string& host) {
  return host == "localhost" || host == "::1" || (host.starts_with("127.") && isIpAddress(host));
}

Result<void> checkApiOptions(const ApiOptions& options) {
  CCTL_TRY(const Authority address, listenAddress(options));
  if (options.tls_certificate.empty() != options.tls_key.empty())
    return fail(Code::kUsage, "--tls-cert and --tls-key must be given together");
  if (!isLoopback(address.host) && options.tls_certificate.empty() && !options.behind_proxy)
    return fail(Code::kUsage,
                "--listen {}: tokens would cross the network unencrypted; add --tls-cert and "
                "--tls-key, or --behind-proxy if a proxy terminates TLS",
                options.listen);
  for (const std::string& name : options.allowed_hosts)
    if (const auto parsed = parseAuthority(name); !isIpAddress(name) && (!parsed || parsed->port))
      return fail(Code::kUsage, "--allow-host {}: expected a host name without a port", name);
  return {};
}

Result<std::unique_ptr<ApiServer>> ApiServer::start(ClusterAccess& cluster, CommandRunner& runner,
                                                    const ApiOptions& options) {
  CCTL_CHECK(checkApiOptions(options));
  CCTL_TRY(Authority address, listenAddress(options));
  auto api = std::make_unique<ListeningApi>(cluster, runner, options, std::move(address));
  CCTL_CHECK(api->listen());
  return std::unique_ptr<ApiServer>(std::move(api));
}

}  // namespace cctl::serve
