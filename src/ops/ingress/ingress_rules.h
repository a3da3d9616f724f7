// What the proxies serve, and when a certificate is ordered. Pure.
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
