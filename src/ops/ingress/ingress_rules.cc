#include "ops/ingress/ingress_rules.h"

#include <algorithm>
#include <set>

namespace cctl::ops {
namespace {

// At most five attempts in an hour, which is the limit of Let's Encrypt for failed validations.
constexpr std::chrono::minutes kFirstOrderRetry{2};
constexpr std::chrono::minutes kSlowestOrderRetry{60};
constexpr size_t kLongestOrderError = 300;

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
  std::erase_if(record.provided, [&](const auto& one) { return one.second.secret == secret; });
  for (auto& [host, issued] : record.issued) {
    if (issued.current.secret == secret) issued.current = {};
    if (is_account || issued.order.key == secret)
      issued.order.url = issued.order.key = std::string();
  }
}

CertificateSource certificateSourceOf(const IngressRecord& record, const std::string& host) {
  CertificateSource source = CertificateSource::kNone;
  for (const HttpRoute& route : record.routes) {
    if (route.host != host) continue;
    if (!route.cert_secret.empty()) return CertificateSource::kSecrets;
    if (!record.directory.empty()) source = CertificateSource::kAuthority;
  }
  return source;
}

StoredCertificate servedCertificate(const IngressRecord& record, const std::string& host) {
  if (certificateSourceOf(record, host) == CertificateSource::kNone) return {};
  if (record.provided.contains(host)) return record.provided.at(host);
  return record.issued.contains(host) ? record.issued.at(host).current : StoredCertificate();
}

protocol::IngressTable ingressTableOf(const IngressRecord& record) {
  protocol::IngressTable table{
      {}, record.trusted_proxies, record.directory.empty() ? "" : record.thumbprint};
  for (const HttpRoute& route : record.routes) {
    if (ownerOf(record, route) != &route) continue;
    table.routes.push_back({route.host, route.path, route.service, route.port,
                            certificateSourceOf(record, route.host) != CertificateSource::kNone});
    if (const std::string secret = servedCertificate(record, route.host).secret; !secret.empty())
      table.certificates[route.host] = secret;
  }
  std::set<std::string> secrets{record.account};
  for (const auto& [host, one] : record.issued) secrets.insert({one.current.secret, one.order.key});
  for (const auto& [host, one] : record.provided) secrets.insert(one.secret);
  secrets.erase("");
  table.secrets.assign(secrets.begin(), secrets.end());
  return table;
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

void noteOrderFailure(CertificateOrder& order, const Error& error, WallTime now,
                      std::optional<WallTime> retry_after) {
  if (error.code == Code::kFailed) order.url = order.key = std::string();
  if (order.failures == 0) order.since = now;
  const Millis pause =
      std::min(kFirstOrderRetry * (1 << std::clamp(order.failures++, 0, 10)), kSlowestOrderRetry);
  order.retry_at = std::max(now + pause, retry_after.value_or(now));
  order.error = error.message.substr(0, kLongestOrderError);
  std::ranges::replace_if(
      order.error, [](char c) { return c < ' ' || c > '~'; }, ' ');
}

}  // namespace cctl::ops
