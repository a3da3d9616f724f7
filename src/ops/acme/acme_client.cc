#include "ops/acme/acme_client.h"

#include <ctime>
#include <nlohmann/json.hpp>

#include "ops/acme/keys.h"

namespace cctl::ops {
namespace {

constexpr int kMostNonceAttempts = 20;
constexpr Millis kFirstAcmePoll{250};
constexpr Millis kSlowestAcmePoll{4'000};
constexpr Millis kAcmeRetryTime{10'000};
constexpr Millis kLongestAcmeWait{90'000};
constexpr std::string_view kAcmeErrorPrefix = "urn:ietf:params:acme:error:";

// These accept any JSON, because it comes from the network.
Json memberOf(const Json& json, const char* key) { return json.contains(key) ? json[key] : Json(); }
std::string stringOf(const Json& json) { return json.is_string() ? json.get<std::string>() : ""; }
std::string stringOf(const Json& json, const char* key) { return stringOf(memberOf(json, key)); }
Json bodyOf(const http::Response& response) { return parseJson(response.body).value_or(Json()); }

// Of a problem document (RFC 7807).
std::string reasonIn(const Json& problem, const std::string& otherwise) {
  std::string type = stringOf(problem, "type");
  if (type.starts_with(kAcmeErrorPrefix)) type.erase(0, kAcmeErrorPrefix.size());
  const std::string detail = stringOf(problem, "detail");
  std::string reason = type.empty() ? otherwise : type;
  if (!detail.empty()) reason += fmt::format(": {}", detail);
  for (const Json& part : memberOf(problem, "subproblems"))
    reason += fmt::format("; {}", stringOf(part, "detail"));
  return reason;
}

// An authority that reads from replicas may not find what it has just created.
bool isTransient(const Result<http::Response>& response) {
  if (!response) return response.error().code == Code::kUnreachable;
  return response->status >= 500 || response->status == 404 || response->status == 408 ||
         stringOf(bodyOf(*response), "type").ends_with(":accountDoesNotExist");
}

Result<Json> bindingOf(const ExternalAccount& external, const std::string& account_key,
                       const std::string& url) {
  const std::string head =
      base64Url(dumpJson({{"alg", "HS256"}, {"kid", external.key_id}, {"url", url}}));
  CCTL_TRY(const std::string body, publicJwk(account_key).transform(base64Url));
  CCTL_TRY(const std::string signature, signHs256(external.hmac_key, head + "." + body));
  return Json{{"protected", head}, {"payload", body}, {"signature", base64Url(signature)}};
}

Result<http::Response> successOf(http::Response response) {
  if (response.status / 100 == 2) return response;
  const bool is_temporary =
      response.status == 408 || response.status == 429 || response.status >= 500;
  return fail(Error{is_temporary ? Code::kUnreachable : Code::kFailed,
                    reasonIn(bodyOf(response), fmt::format("HTTP status {}", response.status))});
}

Result<std::string> locationOf(const http::Response& response) {
  if (const auto url = http::findHeader(response.headers, "location")) return *url;
  return fail(Code::kFailed, "the authority's response has no Location");
}

Json httpChallengeOf(const Json& authorization) {
  for (const Json& challenge : memberOf(authorization, "challenges"))
    if (stringOf(challenge, "type") == "http-01") return challenge;
  return {};
}

}  // namespace

Result<http::Response> AcmeClient::exchange(const http::ClientRequest& request) {
  retry_after_.reset();
  if (const Result<Url> url = parseUrl(request.url); !url || !url->tls)
    return fail(Code::kFailed, "the authority's response lacks an https:// URL");
  Result<http::Response> sent = send_(request);
  if (!sent && sent.error().code != Code::kCancelled) sent.error().code = Code::kUnreachable;
  CCTL_TRY(http::Response response, std::move(sent));
  nonce_ = http::findHeader(response.headers, "replay-nonce").value_or("");
  retry_after_ = http::retryAfter(response.headers, runtime_.wall());
  return response;
}

Result<std::string> AcmeClient::signedBody(const std::string& url, const std::string& payload) {
  if (nonce_.empty()) CCTL_CHECK(exchange({"GET", nonce_url_}).and_then(successOf));
  Json header{{"alg", "ES256"}, {"nonce", std::exchange(nonce_, {})}, {"url", url}};
  if (account_url_.empty()) {
    CCTL_TRY(header["jwk"], publicJwk(key_).and_then(parseJson));
  } else {
    header["kid"] = account_url_;
  }
  const std::string head = base64Url(dumpJson(header)), body = base64Url(payload);
  CCTL_TRY(const std::string signature, signEs256(key_, head + "." + body));
  return dumpJson({{"protected", head}, {"payload", body}, {"signature", base64Url(signature)}});
}

Result<http::Response> AcmeClient::retrying(
    const std::function<Result<http::Response>()>& attempt) {
  const Timer patience(runtime_, kAcmeRetryTime);
  for (Millis pause = kFirstAcmePoll;; pause *= 2) {
    Result<http::Response> response = attempt();
    const Millis wait = std::max(pause, retry_after_.value_or(WallTime()) - runtime_.wall());
    if (!isTransient(response) || wait > patience.left()) return response.and_then(successOf);
    CCTL_CHECK(runtime_.sleep(wait, cancel_));
  }
}

Result<http::Response> AcmeClient::post(const std::string& url, const std::string& payload) {
  return retrying([&] { return postOnce(url, payload); });
}

// If only the answer to a first attempt was lost, the authority refuses the second.
Result<Json> AcmeClient::advance(const std::string& url, std::string_view status,
                                 const std::string& action, const std::string& payload) {
  Result<Json> posted = post(action, payload).transform(bodyOf);
  if (posted || posted.error().code != Code::kFailed || retry_after_) return posted;
  CCTL_TRY(Json resource, post(url).transform(bodyOf));
  const std::string now = stringOf(resource, "status");
  if (now == status || now == "invalid") return posted;
  return resource;
}

Result<http::Response> AcmeClient::postOnce(const std::string& url, const std::string& payload) {
  for (int attempt = 0; attempt < kMostNonceAttempts; ++attempt) {
    CCTL_TRY(const std::string body, signedBody(url, payload));
    CCTL_TRY(http::Response response,
             exchange({"POST", url, {{"Content-Type", "application/jose+json"}}, body}));
    if (!stringOf(bodyOf(response), "type").ends_with(":badNonce")) return response;
  }
  return fail(Code::kUnreachable, "badNonce: the authority keeps rejecting its own nonces");
}

Result<Json> AcmeClient::pollWhile(std::string_view status, const std::string& url, Json resource) {
  const Timer patience(runtime_, kLongestAcmeWait);
  for (Millis pause = kFirstAcmePoll; stringOf(resource, "status") == status;
       pause = std::min(pause * 2, kSlowestAcmePoll)) {
    const Millis wait = std::max(pause, retry_after_.value_or(WallTime()) - runtime_.wall());
    if (wait > patience.left()) return fail(Code::kTimeout, "the order is still {}", status);
    CCTL_CHECK(runtime_.sleep(wait, cancel_));
    CCTL_TRY(resource, post(url).transform(bodyOf));
  }
  return resource;
}

Result<void> AcmeClient::logIn(const std::string& directory, const std::string& account_key,
                               const std::string& email, const ExternalAccount& external) {
  key_ = account_key;
  const auto get_directory = [&] { return exchange({"GET", directory}); };
  CCTL_TRY(const Json urls, retrying(get_directory).transform(bodyOf));
  nonce_url_ = stringOf(urls, "newNonce");
  order_url_ = stringOf(urls, "newOrder");
  if (order_url_.empty()) return fail(Code::kFailed, "{} is not an ACME directory", directory);
  const Json contact = email.empty() ? Json::array() : Json::array({"mailto:" + email});
  const std::string url = stringOf(urls, "newAccount");
  Json request{{"termsOfServiceAgreed", true}, {"contact", contact}};
  if (!external.key_id.empty()) {
    CCTL_TRY(request["externalAccountBinding"], bindingOf(external, key_, url));
  }
  CCTL_TRY(const http::Response account, post(url, dumpJson(request)));
  CCTL_TRY(account_url_, locationOf(account));
  // Some authorities store no contact.
  if (const Json stored = memberOf(bodyOf(account), "contact");
      stored.is_array() && stored != contact)
    CCTL_CHECK(post(account_url_, dumpJson({{"contact", contact}})));
  return {};
}

Result<std::string> AcmeClient::placeOrder(const std::string& host) {
  const Json identifier{{"type", "dns"}, {"value", host}};
  return post(order_url_, dumpJson({{"identifiers", Json::array({identifier})}}))
      .and_then(locationOf);
}

Result<void> AcmeClient::authorize(const std::string& url) {
  CCTL_TRY(Json authorization, post(url).transform(bodyOf));
  if (stringOf(authorization, "status") == "pending") {
    const Json challenge = httpChallengeOf(authorization);
    if (challenge.is_null())
      return fail(Code::kFailed, "the authority offers no HTTP-01 challenge");
    if (const std::string at = stringOf(challenge, "url");
        stringOf(challenge, "status") == "pending")
      CCTL_CHECK(advance(at, "pending", at, "{}"));
  }
  CCTL_TRY(authorization, pollWhile("pending", url, authorization));
  const std::string status = stringOf(authorization, "status");
  if (status == "valid") return {};
  return fail(Error{Code::kFailed, reasonIn(memberOf(httpChallengeOf(authorization), "error"),
                                            "the authorization is " + status)});
}

Result<std::string> AcmeClient::completeOrder(const std::string& url, const std::string& csr) {
  CCTL_TRY(Json order, post(url).transform(bodyOf));
  // An invalid order's reason is in its authorization.
  if (const std::string status = stringOf(order, "status");
      status == "pending" || status == "invalid")
    for (const Json& authorization : memberOf(order, "authorizations"))
      CCTL_CHECK(authorize(stringOf(authorization)));
  CCTL_TRY(order, pollWhile("pending", url, order));
  if (stringOf(order, "status") == "ready") {
    CCTL_TRY(order, advance(url, "ready", stringOf(order, "finalize"),
                            dumpJson({{"csr", base64Url(csr)}})));
  }
  CCTL_TRY(order, pollWhile("processing", url, order));
  if (const std::string status = stringOf(order, "status"); status != "valid")
    return fail(Error{Code::kFailed, reasonIn(memberOf(order, "error"), "the order is " + status)});
  const std::string certificate = stringOf(order, "certificate");
  Result<http::Response> chain = post(certificate);
  // The certificate exists, so its order and key are kept for the next attempt.
  if (!chain && chain.error().code == Code::kFailed && certificate.starts_with("https://"))
    chain.error().code = Code::kUnreachable;
  CCTL_CHECK(chain);
  return std::move(chain->body);
}

}  // namespace cctl::ops
