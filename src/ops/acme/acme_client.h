// An ACME client (RFC 8555) for HTTP-01. This folder knows nothing of the cluster;
// ingress/certificate_orders.h decides when to order, and stores the result.
//
// A certificate is obtained in this order:
// 1. Register the account's key, or find its account.
// 2. Place an order for one host name. The caller records it, so that a successor can complete it.
// 3. Accept each challenge. The proxies answer them by themselves, from the thumbprint of the
//    account's key, so nothing is sent to a host for an order.
// 4. Send the signing request, and fetch the chain.
//
// keys.h has the keys, signatures and certificates, all as PEM text. No error quotes a key.
#pragma once

#include <functional>
#include <string>

#include "base/json.h"
#include "http/client.h"
#include "ops/fleet/runtime.h"

namespace cctl::ops {

// An account that the operator has at the authority (RFC 8555, section 7.3.4).
struct ExternalAccount {
  std::string key_id{};  // empty: there is none
  std::string hmac_key{};
};

// An error has the authority's reason. kFailed means that the order is over; after any other, it
// can be continued.
class AcmeClient {
 public:
  using Send = std::function<Result<http::Response>(const http::ClientRequest&)>;

  AcmeClient(Send send, Runtime& runtime, const CancelToken* cancel)
      : send_(std::move(send)), runtime_(runtime), cancel_(cancel) {}

  // Accepts the terms, and finds or creates the account of this key. Call it first.
  [[nodiscard]] Result<void> logIn(const std::string& directory, const std::string& account_key,
                                   const std::string& email, const ExternalAccount& external = {});
  // Returns the order's URL.
  [[nodiscard]] Result<std::string> placeOrder(const std::string& host);
  // Continues an order from whichever state it is in, and returns the chain.
  [[nodiscard]] Result<std::string> completeOrder(const std::string& url, const std::string& csr);

  // When the last response allows the next attempt, if it says so.
  std::optional<WallTime> retryAfter() const { return retry_after_; }

 private:
  Result<http::Response> exchange(const http::ClientRequest& request);
  Result<std::string> signedBody(const std::string& url, const std::string& payload);
  // Repeats `attempt` for a few seconds while its failure may pass.
  Result<http::Response> retrying(const std::function<Result<http::Response>()>& attempt);
  Result<http::Response> postOnce(const std::string& url, const std::string& payload);
  // An empty payload reads the resource.
  Result<http::Response> post(const std::string& url, const std::string& payload = "");
  Result<Json> pollWhile(std::string_view status, const std::string& url, Json resource);
  Result<void> authorize(const std::string& url);
  // Posts to `action`, and returns the resource at `url`, which should then leave `status`.
  Result<Json> advance(const std::string& url, std::string_view status, const std::string& action,
                       const std::string& payload);

  const Send send_;
  Runtime& runtime_;
  const CancelToken* cancel_;
  std::string key_;
  std::string account_url_;
  std::string nonce_url_;
  std::string order_url_;
  std::string nonce_;
  std::optional<WallTime> retry_after_;
};

}  // namespace cctl::ops
