#include "ops/ingress/ingress_report.h"

#include <algorithm>
#include <nlohmann/json.hpp>
#include <set>

#include "ops/advice/remedies_fixed.h"
#include "ops/ingress/ingress_rules.h"

namespace cctl::ops {
namespace {

// The leader's first order is no problem while it takes less than this.
constexpr std::chrono::minutes kFirstOrderTime{5};

std::string secondOf(WallTime time) {
  return formatTime(std::chrono::ceil<std::chrono::seconds>(time));
}

std::optional<IngressProblem> certificateProblem(const IngressRecord& record,
                                                 const HttpRoute& route, bool has_leader,
                                                 WallTime now) {
  const CertificateSource source = certificateSourceOf(record, route.host);
  const bool is_ordered = source == CertificateSource::kAuthority;
  if (!is_ordered && route.cert_secret.empty()) return std::nullopt;
  const StoredCertificate served = servedCertificate(record, route.host);
  const CertificateOrder order = is_ordered && record.issued.contains(route.host)
                                     ? record.issued.at(route.host).order
                                     : CertificateOrder();
  const bool is_missing = served.secret.empty();
  const WallTime late = is_missing ? order.since + (has_leader ? kFirstOrderTime : Millis(0))
                                   : lastPartOfLife(served, 4);
  if (order.failures == 0 && now < late) return std::nullopt;
  std::string text = is_missing ? route.host + " has no certificate"
                                : fmt::format("the certificate of {} {} at {}", route.host,
                                              now < served.not_after ? "expires" : "expired",
                                              secondOf(served.not_after));
  if (order.failures > 0)
    text += fmt::format("; the order failed, and is retried after {}: {}",
                        secondOf(std::max(order.retry_at, order.since)), order.error);
  if (!is_ordered) text += fmt::format("; put a new one into the secret {}", route.cert_secret);
  const Remedies next = {
      is_ordered && order.failures == 0
          ? stepOf(Remedy::kUpdateIngress)
          : stepOf(Remedy::kUpdateCertificate, is_ordered ? kIngressService : route.service)};
  IngressProblem problem{"certificate", route.service, text, next, now >= served.not_after};
  if (is_ordered || !is_missing) problem.since = order.failures > 0 ? order.since : late;
  return problem;
}

IngressProblem passingProblem(const IngressRecord& record, const HttpRoute& route,
                              const std::string& successor) {
  const bool is_claimed = std::ranges::any_of(record.routes, [&](const HttpRoute& one) {
    return &one != &route && one.service == successor && one.address() == route.address();
  });
  return {"route",
          route.service,
          fmt::format("keeps {} until {} is {}", route.address(), successor,
                      is_claimed ? "ready" : "deployed with that route"),
          {stepOf(is_claimed                         ? Remedy::kStartSuccessor
                  : record.specs.contains(successor) ? Remedy::kPassRoute
                                                     : Remedy::kDeploySuccessor,
                  successor)}};
}

void mergeProblem(std::vector<IngressProblem>& problems, IngressProblem added) {
  for (IngressProblem& one : problems) {
    if (one.kind != added.kind || one.service != added.service || one.host != added.host) continue;
    one.text += "; " + added.text;
    one.critical |= added.critical;
    return;
  }
  problems.push_back(std::move(added));
}

}  // namespace

Json routeJson(const RouteStatus& route) {
  return {{"service", route.service},
          {"url", route.url},
          {"certificate_expires", route.expires ? Json(formatTime(*route.expires)) : Json()}};
}

std::vector<IngressProblem> problemsOf(const IngressReport& report) {
  std::vector<IngressProblem> problems;
  for (const std::string& host : report.frozen)
    problems.push_back(
        {.kind = "route",
         .service = kIngressService,
         .text = "HAProxy is frozen, so visitors get no answer; the shim restarts it",
         .next = {stepOf(Remedy::kReadLogs, kIngressService)},
         .critical = true,
         .host = host});
  for (const IngressProblem& one : report.problems) mergeProblem(problems, one);
  return problems;
}

IngressReport reportIngress(const IngressRecord& record, bool has_leader, WallTime now) {
  IngressReport report;
  if (!record.specs.contains(kIngressService)) {
    if (!record.routes.empty())
      report.problems.push_back({"route", kIngressService, "is not deployed, so no route works",
                                 Remedies{stepOf(Remedy::kDeployIngress, kIngressService)}});
    return report;
  }
  std::set<std::string> reported;
  for (const HttpRoute& route : record.routes) {
    const auto passing = record.passing.find(route.address());
    if (const HttpRoute* owner = ownerOf(record, route); owner != &route) {
      if (passing == record.passing.end())
        mergeProblem(report.problems,
                     {"route", route.service,
                      fmt::format("{} is still a route of {}", route.address(), owner->service),
                      Remedies{stepOf(Remedy::kPassRoute)}, true});
      continue;
    }
    if (passing != record.passing.end())
      mergeProblem(report.problems, passingProblem(record, route, passing->second));
    const CertificateSource source = certificateSourceOf(record, route.host);
    report.needs_cron |= source == CertificateSource::kAuthority && !has_leader;
    report.routes.push_back({route.service, urlOf(record, route)});
    if (const StoredCertificate served = servedCertificate(record, route.host);
        !served.secret.empty())
      report.routes.back().expires = served.not_after;
    if (auto problem = certificateProblem(record, route, has_leader, now);
        problem && reported.insert(route.host).second)
      mergeProblem(report.problems, std::move(*problem));
  }
  std::ranges::sort(report.routes, {}, &RouteStatus::url);
  for (const auto& [service, why] : record.unread)
    mergeProblem(report.problems, {"route", service, "its routes were not updated: " + why,
                                   Remedies{stepOf(Remedy::kUpdateIngress)}});
  for (const auto& [host, why] : record.faults)
    mergeProblem(report.problems,
                 {"route", kIngressService, why, Remedies{stepOf(Remedy::kUpdateIngress)}, false,
                  std::nullopt, host});
  return report;
}

}  // namespace cctl::ops
