#include "ops/etcd/etcd_client.h"

#include <algorithm>
#include <charconv>
#include <map>
#include <nlohmann/json.hpp>
#include <thread>

#include "base/base64.h"
#include "base/file.h"

namespace cctl::ops {
namespace {

constexpr Millis kPauseBetweenRounds{100};

// The gRPC status codes of requests that have taken no effect.
enum GrpcCode {
  kGrpcInvalidArgument = 3,
  kGrpcPermissionDenied = 7,
  kGrpcResourceExhausted = 8,
  kGrpcFailedPrecondition = 9,
  kGrpcOutOfRange = 11,
  kGrpcUnauthenticated = 16,
};

// etcd's own client tells errors of one code apart by their messages too.
constexpr std::string_view kEtcdIsBusy = "etcdserver: too many requests";
constexpr std::string_view kEtcdIsFull = "etcdserver: mvcc: database space exceeded";
constexpr std::string_view kEtcdNeedsNoLogin = "etcdserver: authentication is not enabled";

Error noGatewayReply(const std::string& endpoint, const http::Response& response) {
  const Code code = response.status >= 500   ? Code::kUnknownOutcome
                    : response.status == 429 ? Code::kLocked
                                             : Code::kRefused;
  return {code,
          fmt::format("{}: HTTP status {} without a reply from etcd's v3 JSON gateway ({:?}); {}",
                      endpoint, response.status, response.body.substr(0, 120),
                      response.status == 404 ? "set enable-grpc-gateway: true in etcd's "
                                               "configuration, and check registry.endpoints"
                                             : "check registry.endpoints and registry.tls")};
}

Result<Json> decodeGatewayReply(const std::string& endpoint, const http::Response& response) {
  Json body = parseJson(response.body).value_or(Json());
  if (response.status == 200 && etcdField(body, "header").is_object()) return body;
  const Json& code = etcdField(body, "code");
  if (!code.is_number_integer()) return fail(noGatewayReply(endpoint, response));
  const std::string message = etcdText(body, "message");
  switch (code.get<int>()) {
    case kGrpcInvalidArgument:
    case kGrpcPermissionDenied:
    case kGrpcFailedPrecondition:
    case kGrpcUnauthenticated:
      return fail(Code::kRefused,
                  "{}: {}; check registry.user, registry.password and the user's permissions",
                  endpoint, message);
    case kGrpcResourceExhausted:
      if (message == kEtcdIsFull)
        return fail(Code::kNoSpace, "{}: {}; see 'etcdctl alarm list'", endpoint, message);
      return fail(message == kEtcdIsBusy ? Code::kLocked : Code::kRefused, "{}: {}", endpoint,
                  message);
    case kGrpcOutOfRange:
      return fail(Code::kNotFound, "{}: {}", endpoint, message);
    default:
      return fail(Code::kUnknownOutcome, "{}: {}", endpoint, message);
  }
}

bool mayHaveTakenEffect(const Error& error) {
  return error.code == Code::kUnknownOutcome || error.code == Code::kTimeout;
}

Error noEndpointServes(const std::map<std::string, Error>& failures) {
  std::string reasons;
  bool all_refuse = true;
  for (const auto& [endpoint, error] : failures) {
    reasons += "\n  " + error.message;
    all_refuse = all_refuse && error.code == Code::kRefused;
  }
  if (all_refuse) return {Code::kRefused, "cannot use the registry in etcd:" + reasons};
  return {Code::kNoQuorum,
          fmt::format("the registry in etcd is unreachable or has no quorum:{}\n  See 'clusterctl "
                      "registry status'. Meanwhile, start, stop and restart work with "
                      "--without-quorum",
                      reasons)};
}

}  // namespace

const Json& etcdField(const Json& object, const char* name) {
  static const Json kMissing;
  const auto found = object.find(name);
  return found == object.end() ? kMissing : *found;
}

std::string etcdText(const Json& object, const char* name) {
  const Json& field = etcdField(object, name);
  return field.is_string() ? field.get<std::string>() : "";
}

uint64_t etcdNumber(const Json& object, const char* name) {
  const std::string text = etcdText(object, name);
  uint64_t number = 0;
  std::from_chars(text.data(), text.data() + text.size(), number);
  return number;
}

std::string etcdBytes(const Json& object, const char* name) {
  return base64Decode(etcdText(object, name)).value_or("");
}

Json etcdRange(const std::string& prefix) {
  std::string end = prefix;
  while (end.size() > 1 && end.back() == '\xff') end.pop_back();
  ++end.back();
  return {{"key", base64Encode(prefix)}, {"range_end", base64Encode(end)}};
}

EtcdClient::EtcdClient(EtcdOptions options)
    : options_(std::move(options)),
      http_(http::ClientOptions{
          {options_.settings.cert_file, options_.settings.key_file, options_.settings.ca_file}}) {}

Result<Json> EtcdClient::call(const std::string& path, const Json& request, bool* in_doubt) {
  // The source may prompt, so it is read before the time runs.
  if (!options_.settings.user.empty() && options_.password_file.empty()) CCTL_CHECK(password());
  const std::vector<std::string>& endpoints = options_.settings.endpoints;
  const Deadline deadline = Deadline::in(options_.operation);
  std::map<std::string, Error> failures;
  for (Millis patience = options_.attempt;; patience = std::min(patience * 2, options_.operation)) {
    bool may_recover = false;
    const size_t first = preferred_;
    for (size_t step = 0; step < endpoints.size() && !deadline.passed(); ++step) {
      const size_t index = (first + step) % endpoints.size();
      const Deadline limit = Deadline::in(std::min(patience, Millis(deadline.pollTimeout())));
      Result<Json> reply = callAt(endpoints[index], path, request, limit);
      if (reply) {
        preferred_ = index;
        return reply;
      }
      const Error& error = reply.error();
      const bool is_doubtful = mayHaveTakenEffect(error);
      const bool is_busy = error.code == Code::kLocked;
      if (!is_doubtful && !is_busy && error.code != Code::kUnreachable &&
          error.code != Code::kRefused)
        return reply;
      if (is_doubtful && in_doubt != nullptr) *in_doubt = true;
      may_recover = may_recover || is_doubtful || is_busy || limit.passed();
      failures.insert_or_assign(endpoints[index], error);
    }
    if (!may_recover || deadline.passed()) return fail(noEndpointServes(failures));
    std::this_thread::sleep_for(kPauseBetweenRounds);
  }
}

Result<Json> EtcdClient::callAt(const std::string& endpoint, const std::string& path,
                                const Json& request, Deadline deadline, const CancelToken* cancel,
                                const http::Client::OnBody& on_body) {
  const auto attempt = [&]() -> Result<Json> {
    // With this header, a member without a leader fails at once instead of waiting for one.
    http::ClientRequest post{
        "POST", endpoint + path, {{"Grpc-Metadata-Hasleader", "true"}}, dumpJson(request)};
    if (!options_.settings.user.empty()) {
      CCTL_TRY(std::string bearer, token(endpoint, deadline, cancel));
      if (!bearer.empty()) post.headers.emplace_back("Authorization", std::move(bearer));
    }
    CCTL_TRY(const http::Response response, http_.send(post, deadline, cancel, on_body));
    if (on_body && response.status == 200) return Json();
    return decodeGatewayReply(endpoint, response);
  };
  Result<Json> reply = attempt();
  if (reply || options_.settings.user.empty()) return reply;
  // Tokens expire, and etcd reports a stale one with several different codes.
  if (reply.error().code == Code::kUnknownOutcome || reply.error().code == Code::kRefused)
    forgetToken();
  return reply.error().code == Code::kRefused ? attempt() : reply;
}

void EtcdClient::forgetToken() {
  const std::lock_guard lock(mutex_);
  token_.reset();
}

Result<std::string> EtcdClient::password() {
  if (!options_.password_file.empty()) return readFile(options_.password_file);
  const std::lock_guard lock(mutex_);
  if (!password_) password_ = options_.password();
  return *password_;
}

Result<std::string> EtcdClient::token(const std::string& endpoint, Deadline deadline,
                                      const CancelToken* cancel) {
  if (const std::lock_guard lock(mutex_); token_) return *token_;
  CCTL_TRY(const std::string secret, password());
  const Json login = {{"name", options_.settings.user}, {"password", secret}};
  CCTL_TRY(const http::Response response,
           http_.send({"POST", endpoint + "/v3/auth/authenticate", {}, dumpJson(login)}, deadline,
                      cancel));
  // Once authentication is enabled, etcd refuses a request without a token, and callAt() logs in.
  const bool needs_none =
      etcdText(parseJson(response.body).value_or(Json()), "message") == kEtcdNeedsNoLogin;
  CCTL_TRY(const Json reply,
           needs_none ? Result<Json>(Json()) : decodeGatewayReply(endpoint, response));
  const std::lock_guard lock(mutex_);
  token_ = etcdText(reply, "token");
  return *token_;
}

}  // namespace cctl::ops
