// What the proxies serve, and when a certificate is ordered. Pure.
//
// The *ingress* is the generated service `clusterctl-ingress`. Its manifest only starts HAProxy,
// and the shim writes the config from a *table* of routes and certificates. The *keepers* of that
// table are the ingress hosts and the masters' hosts.
//
// A route takes this path. The leader does all of it, or else `apply` and `sync` do.
//   record   deployed_routes.h      the deployed specs give the register `ingress`
//   push     ingress_hosts.h        the secrets, and then the table, go to the keepers
//   apply    shim/ingress           files and runtime commands; a reload only for new routes
//   order    certificate_orders.h   under a lock; an order is recorded first
//
// A key is stored on hosts, under its digest, before the register names it.
//
// The shim reads HAProxy's counters for each route and endpoint (proxy_counts.h). From those,
// answer_verdict.h decides whether the new instances of a rollout are worse than the old ones, and
// route_errors.h, outliers.h and peaks.h find the problems that `status` and alerts report.
#pragma once

#include "ops/ingress/ingress_record.h"

namespace cctl::ops {

// The route that gets the requests for this address; null if there is none.
const HttpRoute* ownerOf(const IngressRecord& record, const HttpRoute& route);

// A route that the service already has keeps its rank, so a later claim never displaces it.
void replaceRoutes(IngressRecord& record, const std::string& service,
                   std::vector<HttpRoute> routes);
// A new authority ends the orders and the backoff of the previous one.
void setAuthority(IngressRecord& record, const std::string& directory);
// Adds and removes entries to match the routes. An issued certificate stays until it expires,
// because its route may return.
void trackCertificates(IngressRecord& record, WallTime now);
// For a secret that no host has any more. What needed it is made again.
void dropSecret(IngressRecord& record, const std::string& secret);

enum class CertificateSource { kNone, kAuthority, kSecrets };
CertificateSource certificateSourceOf(const IngressRecord& record, const std::string& host);
StoredCertificate servedCertificate(const IngressRecord& record, const std::string& host);

// Whether port 80 serves the host name's routes, and does not redirect.
bool servesPlainHttp(const IngressRecord& record, const std::string& host);
std::string urlOf(const IngressRecord& record, const HttpRoute& route);
// Notes the host names that served HTTP `before`, and now wait for their first certificate.
void trackPlainHosts(const IngressRecord& before, IngressRecord& record);
// kBadInput if the certificate is not valid now, while the site works without it.
[[nodiscard]] Result<void> checkReplacement(const IngressRecord& record, const std::string& host,
                                            const StoredCertificate& next, WallTime now);

// When 1/`parts` of its life is left.
WallTime lastPartOfLife(const StoredCertificate& certificate, int parts);
// The host names to order now.
std::vector<std::string> dueCertificates(const IngressRecord& record, WallTime now);
void noteOrderFailure(IngressRecord& record, const std::string& host, const Error& error,
                      WallTime now, std::optional<WallTime> retry_after);
// Makes failed orders due as soon as the authority allows.
void endBackoff(IngressRecord& record);

// The routes of other services that have no certificate but one that this service provides.
std::vector<HttpRoute> routesBorrowingFrom(const IngressRecord& record, const std::string& service);

}  // namespace cctl::ops
