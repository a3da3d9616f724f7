#include "serve/master/ingress_monitor.h"

#include "ops/ingress/certificate_orders.h"
#include "ops/ingress/deployed_routes.h"
#include "ops/ingress/ingress_rules.h"
#include "ops/ingress/proxy_counts.h"
#include "ops/ingress/route_errors.h"

#include <algorithm>

namespace cctl::serve {
namespace {

constexpr Millis kObserveIngressEvery{2'000};
constexpr Millis kMaintainIngressEvery{30'000};

}  // namespace

void IngressMonitor::tick() {
  had_ingress_ |= context_.model.service(ServiceName(kIngressService)) != nullptr;
  if (had_ingress_)
    context_.quick_jobs.post("observe ingress", kObserveIngressEvery, [this] { observe(); });
}

void IngressMonitor::observe() {
  const Result<ops::IngressRecord> record = ops::readIngressRecord(context_.registers);
  if (!record) return;
  const WallTime now = context_.runtime.clock->wall();
  ops::IngressReport report = ops::reportIngress(*record, true, now);
  if (!report.routes.empty()) {
    context_.slow_jobs.post("count answers", kObserveIngressEvery, [this] { countAnswers(); });
    const std::lock_guard lock(mutex_);
    report.errors = answers_.errors;
    report.peaks = answers_.peaks;
    report.servers = answers_.servers;
    report.outliers = answers_.outliers;
    report.dead = answers_.dead;
    report.frozen = answers_.frozen;
  }
  context_.model.setIngress(std::move(report));
  const std::shared_ptr<Term> term = context_.campaign.term();
  if (!term || record->keepers.empty()) return;
  const auto seen = std::tuple(*record, ops::dueCertificates(*record, now), term->number);
  const bool has_changed = std::tie(record_, due_, term_) != seen;
  std::tie(record_, due_, term_) = seen;
  context_.slow_jobs.post("maintain ingress", has_changed ? Millis(0) : kMaintainIngressEvery,
                          [this] { maintain(); });
}

void IngressMonitor::countAnswers() {
  const auto snapshot = context_.model.snapshot();
  std::vector<HostName> proxies = ops::proxyHostsOf(*snapshot->inventory);
  std::erase_if(proxies, [&](const HostName& host) {
    return snapshot->stateOf(host.str()) != HostState::kUp;
  });
  const bool canary_waits = std::ranges::any_of(snapshot->services, [](const auto& one) {
    return ops::openKindOf(one.second->desired) == ops::OpenKind::kCanary;
  });
  MasterOperation operation(context_, nullptr, "clusterctl serve");
  ops::IngressReport answers;
  ops::observeRouteErrors(*operation, proxies, canary_waits, answers);
  const std::lock_guard lock(mutex_);
  for (auto& [service, errors] : answers.errors)
    errors.since = answers_.errors.contains(service) ? answers_.errors.at(service).since
                                                     : context_.runtime.clock->wall();
  answers_ = std::move(answers);
}

void IngressMonitor::maintain() {
  const std::shared_ptr<Term> term = context_.campaign.term();
  if (!term) return;
  MasterOperation operation(context_, term, "clusterctl serve");
  const auto done = ops::publishRoutes(*operation).and_then([&](ops::IngressPush published) {
    return ops::orderDueCertificates(*operation, std::move(published));
  });
  const std::string problem = done ? "" : done.error().message;
  if (problem != std::exchange(logged_, problem) && !done) context_.log("ingress: " + problem);
}

}  // namespace cctl::serve
