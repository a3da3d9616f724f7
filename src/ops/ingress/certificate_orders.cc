#include "ops/ingress/certificate_orders.h"

#include "base/digest.h"
#include "ops/acme/acme_client.h"
#include "ops/acme/keys.h"
#include "ops/core/new_record.h"
#include "ops/ingress/deployed_routes.h"
#include "ops/ingress/ingress_rules.h"
#include "ops/secrets/secret_values.h"
#include "transport/ssh_config.h"

namespace cctl::ops {
namespace {

// Not the service's lock, so that an order holds up no deploy.
constexpr char kCertificatesLock[] = "ingress certificates";
constexpr Millis kAcmeRequestTime{30'000};
constexpr uint64_t kLargestAcmeBody = 1u << 20;

struct Ordering {
  Operation& operation;
  const Lease& lease;
  const IngressRecord& record;  // as it was when the lock was taken
  AcmeClient& client;
};

Result<void> editOrders(const Ordering& ordering, const std::function<void(IngressRecord&)>& edit) {
  CCTL_CHECK(
      editIngressRecord(ordering.operation.registers, [&](IngressRecord& record) -> Result<void> {
        if (!ordering.lease.held()) return fail(ordering.lease.lost());
        if (record.directory != ordering.record.directory)
          return fail(Code::kConflict, "ingress.acme was changed meanwhile");
        edit(record);
        return {};
      }));
  return {};
}

// The order and its key are recorded before the authority can issue anything. Whoever takes the
// lock over thus gets the same certificate, and not a second one.
Result<CertificateOrder> openOrder(const Ordering& ordering, const std::string& host) {
  CertificateOrder order = ordering.record.issued.at(host).order;
  if (!order.url.empty()) return order;
  CCTL_TRY(order.url, ordering.client.placeOrder(host));
  CCTL_TRY(const std::string key, newPrivateKey());
  CCTL_TRY(order.key, storeIngressSecret(ordering.operation, ordering.record, key));
  CCTL_CHECK(
      editOrders(ordering, [&](IngressRecord& record) { record.issued[host].order = order; }));
  return order;
}

Result<void> obtainCertificate(const Ordering& ordering, const std::string& host) {
  Operation& operation = ordering.operation;
  operation.events.phase("ordering a certificate for " + host);
  CCTL_TRY(const CertificateOrder order, openOrder(ordering, host));
  CCTL_TRY(const std::string key, fetchIngressSecret(operation, ordering.record, order.key));
  CCTL_TRY(const std::string request, certificateRequest(key, host));
  CCTL_TRY(const std::string chain, ordering.client.completeOrder(order.url, request));
  const Result<CertifiedKey> pair = certifyKey(chain, key, host);
  if (!pair) return fail(Error{Code::kFailed, pair.error().message});
  // The order stays open: a certificate that is not valid yet is fetched again later.
  CCTL_CHECK(checkReplacement(ordering.record, host, {"", pair->not_before, pair->not_after},
                              operation.runtime().wall()));
  operation.reached("store certificate");
  CCTL_TRY(const std::string secret, storeIngressSecret(operation, ordering.record, pair->pem));
  IssuedCertificate issued{{secret, pair->not_before, pair->not_after}, ordering.record.directory};
  // With a wrong clock, every new certificate would be due at once.
  if (const WallTime now = operation.runtime().wall(); now >= lastPartOfLife(issued.current, 3))
    issued.order.retry_at =
        now + std::min<Millis>((pair->not_after - pair->not_before) / 6, std::chrono::days(1));
  CCTL_CHECK(editOrders(ordering, [&](IngressRecord& record) { record.issued[host] = issued; }));
  operation.events.step(host, "has a certificate until " + formatTime(pair->not_after));
  return {};
}

Result<ExternalAccount> externalAccountOf(Operation& operation, const AcmeSettings& acme) {
  if (acme.hmac_secret.empty()) return ExternalAccount();
  const Inventory& inventory = operation.inventory();
  CCTL_TRY(SecretValues values,
           secretsFor(operation, inventory, inventory.services.at(ServiceName(kIngressService)),
                      SecretsFrom::kHosts, DeployHooks::kInclude));
  CCTL_TRY(const std::string key, parseHmacKey(values[acme.hmac_secret]));
  return ExternalAccount{acme.key_id, key};
}

Result<void> orderUnderLock(Operation& operation, const Lease& lease, const AcmeSettings& acme) {
  CCTL_TRY(const IngressRecord record, readIngressRecord(operation.registers));
  const std::vector<std::string> due = dueCertificates(record, operation.runtime().wall());
  if (due.empty() || record.directory != acme.directory || record.account.empty()) return {};
  CCTL_TRY(const std::string account_key, fetchIngressSecret(operation, record, record.account));
  http::Client http({{.ca = ssh::expandTilde(acme.ca_file, ssh::homeDirectory())},
                     kLargestAcmeBody,
                     http::proxiesFromEnvironment()});
  const auto send = [&](const http::ClientRequest& request) -> Result<http::Response> {
    if (!lease.held()) return fail(lease.lost());
    return http.send(request, Deadline::in(kAcmeRequestTime), operation.cancel);
  };
  AcmeClient client(send, operation.runtime(), operation.cancel);
  const Ordering ordering{operation, lease, record, client};
  const Result<void> login =
      externalAccountOf(operation, acme).and_then([&](const ExternalAccount& external) {
        return client.logIn(acme.directory, account_key, acme.email, external);
      });
  for (const std::string& host : due) {
    const Result<void> obtained = login ? obtainCertificate(ordering, host) : login;
    if (operation.isCancelled()) return fail(Code::kCancelled, "interrupted");
    if (!obtained)
      CCTL_CHECK(editOrders(ordering, [&](IngressRecord& stored) {
        noteOrderFailure(stored, host, obtained.error(), operation.runtime().wall(),
                         client.retryAfter());
      }));
    else if (host != due.back())
      CCTL_CHECK(publishRoutes(operation));
  }
  return {};
}

}  // namespace

Result<IngressPush> orderDueCertificates(Operation& operation, IngressPush published) {
  const IngressRecord& record = published.record;
  if (!record.specs.contains(kIngressService) ||
      dueCertificates(record, operation.runtime().wall()).empty())
    return published;
  const std::optional<IngressSettings>& settings = operation.inventory().ingress;
  if (!settings || !settings->acme || settings->acme->directory != record.directory)
    return fail(Code::kStalePlan,
                "ingress.acme differs from the deployed one; update your checkout, or run "
                "'clusterctl apply {}'",
                kIngressService);
  if (published.proxies == 0)
    return fail(Code::kUnreachable, "no proxy could answer a challenge; see 'clusterctl status'");
  CCTL_TRY(const auto lease,
           Lease::acquire(operation.registers,
                          {kCertificatesLock, newRecord(operation, "order", randomHex(8)),
                           Millis(0), false, &operation.runtime()},
                          operation.events, operation.cancel));
  if (lease->leftBehind()) CCTL_CHECK(lease->recordedLeftBehind());
  CCTL_CHECK(orderUnderLock(operation, *lease, *settings->acme));
  return publishRoutes(operation);
}

}  // namespace cctl::ops
