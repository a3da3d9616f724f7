#include "ops/ingress/ingress_rules.h"
#include "model/core/address_host.h"

#include <algorithm>
#include <set>

namespace cctl::ops {
namespace {

// At most five attempts in an hour, which is the limit of Let's Encrypt for failed validations.
constexpr std::chrono::minutes kFirstOrderRetry{2};
constexpr std::chrono::minutes kSlowestOrderRetry{60};
// Let's Encrypt also counts consecutive failed validations, and forgives one a day.
constexpr std::chrono::minutes kSlowestRetryAfterRefusal{24 * 60};
constexpr int kMostAttemptsPerOrder = 10;
constexpr std::chrono::minutes kCertificateClockSkew{5};
// All errors together must fit into the register.
constexpr size_t kRoomForOrderErrors = 75'000;

bool isValidAt(const StoredCertificate& certificate, WallTime now) {
  return certificate.not_before <= now + kCertificateClockSkew && now < certificate.not_after;
}

void fitOrderErrors(IngressRecord& record) {
  const auto failed = std::ranges::count_if(
      record.issued, [](const auto& one) { return one.second.order.failures > 0; });
  for (auto& [host, issued] : record.issued) {
    std::string& error = issued.order.error;
    size_t end = std::min(error.size(), kRoomForOrderErrors / static_cast<size_t>(failed));
    while (end > 0 && (error[end] & 0xC0) == 0x80) --end;  // inside a UTF-8 character
    error.resize(end);
  }
}

}  // namespace

const HttpRoute* ownerOf(const IngressRecord& record, const HttpRoute& route) {
  const auto found = std::ranges::find(record.routes, route.address(), &HttpRoute::address);
  return found == record.routes.end() ? nullptr : &*found;
}

void replaceRoutes(IngressRecord& record, const std::string& service,
                   std::vector<HttpRoute> routes) {
  for (HttpRoute& old : std::exchange(record.routes, {})) {
    const auto same = std::ranges::find(routes, old.address(), &HttpRoute::address);
    const auto passing =
        ownerOf(record, old) == nullptr ? record.passing.find(old.address()) : record.passing.end();
    if (old.service == service && same != routes.end()) {
      if (passing != record.passing.end() && passing->second == service)
        record.passing.erase(passing);
      record.routes.push_back(*same);
      routes.erase(same);
    } else if (old.service != service || passing != record.passing.end()) {
      record.routes.push_back(std::move(old));
    }
  }
  record.routes.insert(record.routes.end(), routes.begin(), routes.end());
}

void setAuthority(IngressRecord& record, const std::string& directory) {
  if (std::exchange(record.directory, directory) == directory) return;
  for (auto& [host, issued] : record.issued) issued.order = {};
}

void trackCertificates(IngressRecord& record, WallTime now) {
  std::erase_if(record.provided, [&](const auto& one) {
    const CertificateSource source = certificateSourceOf(record, one.first);
    // When `tls` is removed from a route, its certificate serves until there is an issued one.
    return source == CertificateSource::kAuthority
               ? record.issued[one.first].current.not_after > now
               : source == CertificateSource::kNone;
  });
  std::erase_if(record.issued, [&](const auto& one) {
    return certificateSourceOf(record, one.first) != CertificateSource::kAuthority &&
           std::max(one.second.current.not_after, one.second.order.retry_at) <= now;
  });
  for (const HttpRoute& route : record.routes) {
    if (certificateSourceOf(record, route.host) != CertificateSource::kAuthority) continue;
    IssuedCertificate& issued = record.issued[route.host];
    if (issued.current.secret.empty() && issued.order.since == WallTime()) issued.order.since = now;
  }
}

void dropSecret(IngressRecord& record, const std::string& secret) {
  const bool is_account = record.account == secret;
  if (is_account) record.account.clear();
  // A page is read again with the spec of its service.
  for (const auto& [key, stored] : record.texts)
    if (stored == secret) record.specs.erase(key.substr(0, key.find('/')));
  std::erase_if(record.texts, [&](const auto& one) { return one.second == secret; });
  std::erase_if(record.provided, [&](const auto& one) { return one.second.secret == secret; });
  for (auto& [host, issued] : record.issued) {
    if (issued.current.secret == secret) issued.current = {};
    if (is_account || issued.order.key == secret)
      issued.order.url = issued.order.key = std::string();
  }
}

CertificateSource certificateSourceOf(const IngressRecord& record, const std::string& host) {
  if (isAddressHost(host)) return CertificateSource::kNone;
  CertificateSource source = CertificateSource::kNone;
  for (const HttpRoute& route : record.routes) {
    if (route.host != host) continue;
    if (!route.cert_secret.empty() || isWildcardHost(host)) return CertificateSource::kSecrets;
    if (!record.directory.empty()) source = CertificateSource::kAuthority;
  }
  return source;
}

StoredCertificate servedCertificate(const IngressRecord& record, const std::string& host) {
  if (certificateSourceOf(record, host) == CertificateSource::kNone) return {};
  if (record.provided.contains(host)) return record.provided.at(host);
  return record.issued.contains(host) ? record.issued.at(host).current : StoredCertificate();
}

bool servesPlainHttp(const IngressRecord& record, const std::string& host) {
  for (const HttpRoute& route : record.routes)
    if (route.host == host && route.isHttpsOnly()) return false;
  if (certificateSourceOf(record, host) == CertificateSource::kNone)
    return std::ranges::count(record.routes, host, &HttpRoute::host) > 0;
  return std::ranges::count(record.plain, host) > 0 &&
         servedCertificate(record, host).secret.empty();
}

std::string urlOf(const IngressRecord& record, const HttpRoute& route) {
  return (servesPlainHttp(record, route.host) ? "http://" : "https://") + route.address();
}

void trackPlainHosts(const IngressRecord& before, IngressRecord& record) {
  std::set<std::string> hosts;
  for (const HttpRoute& route : record.routes)
    if (servesPlainHttp(before, route.host) &&
        certificateSourceOf(record, route.host) != CertificateSource::kNone &&
        servedCertificate(record, route.host).secret.empty())
      hosts.insert(route.host);
  record.plain.assign(hosts.begin(), hosts.end());
}

Result<void> checkReplacement(const IngressRecord& record, const std::string& host,
                              const StoredCertificate& next, WallTime now) {
  const bool works =
      servesPlainHttp(record, host) || isValidAt(servedCertificate(record, host), now);
  if (!works || isValidAt(next, now)) return {};
  return fail(Code::kBadInput, "the new certificate of {} is valid only from {} to {}", host,
              formatTime(next.not_before), formatTime(next.not_after));
}

WallTime lastPartOfLife(const StoredCertificate& certificate, int parts) {
  return certificate.not_after - (certificate.not_after - certificate.not_before) / parts;
}

std::vector<std::string> dueCertificates(const IngressRecord& record, WallTime now) {
  std::vector<std::string> hosts;
  for (const auto& [host, issued] : record.issued)
    if (certificateSourceOf(record, host) == CertificateSource::kAuthority &&
        now >= issued.order.retry_at &&
        (issued.directory != record.directory || now >= lastPartOfLife(issued.current, 3)))
      hosts.push_back(host);
  return hosts;
}

void noteOrderFailure(IngressRecord& record, const std::string& host, const Error& error,
                      WallTime now, std::optional<WallTime> retry_after) {
  CertificateOrder& order = record.issued[host].order;
  const bool is_refused = error.code == Code::kFailed;
  if (order.failures == 0) order.since = now;
  const Millis pause = std::min(kFirstOrderRetry * (1 << std::clamp(order.failures++, 0, 10)),
                                is_refused ? kSlowestRetryAfterRefusal : kSlowestOrderRetry);
  if (is_refused || order.failures % kMostAttemptsPerOrder == 0)
    order.url = order.key = std::string();
  order.allowed_at = retry_after.value_or(now);
  order.retry_at = std::max(now + pause, order.allowed_at);
  order.error = error.message;
  std::ranges::replace_if(order.error, [](unsigned char c) { return c < ' ' || c == 0x7F; }, ' ');
  fitOrderErrors(record);
}

void endBackoff(IngressRecord& record) {
  for (auto& [host, issued] : record.issued) {
    CertificateOrder& order = issued.order;
    if (order.failures > 0 &&
        (order.allowed_at != WallTime() || !order.error.starts_with("rateLimited")))
      order.retry_at = order.allowed_at;
  }
}

std::vector<HttpRoute> routesBorrowingFrom(const IngressRecord& record,
                                           const std::string& service) {
  IngressRecord without = record;
  std::erase_if(without.routes, [&](const HttpRoute& one) { return one.service == service; });
  std::vector<HttpRoute> routes;
  for (const HttpRoute& route : without.routes)
    if (record.provided.contains(route.host) &&
        certificateSourceOf(without, route.host) == CertificateSource::kNone)
      routes.push_back(route);
  return routes;
}

}  // namespace cctl::ops
