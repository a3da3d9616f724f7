#include "ops/ingress/answer_watch.h"

#include <algorithm>

#include "ops/ingress/proxy_counts.h"
#include "protocol/peer_comparison.h"

namespace cctl::ops {
namespace {

constexpr Millis kCountAnswersEvery{250};

std::set<InstanceId> renewedIn(const Wave& wave) {
  const std::vector<InstanceId> ids = instancesOf(renewedBy(planOf(wave.steps)));
  return {ids.begin(), ids.end()};
}

AnswerTally::Addresses publishedAddresses(const Progress& progress,
                                          const std::set<InstanceId>& ids) {
  AnswerTally::Addresses addresses;
  for (const Endpoint& endpoint : progress.published)
    for (const auto& [name, port] : endpoint.ports)
      if (ids.contains(endpoint.instance)) addresses.insert(serverAddress(endpoint.address, port));
  return addresses;
}

}  // namespace

AnswerWatch::AnswerWatch(const Execution& run, const Plan& plan, const Progress& progress)
    : run_(run), clock_(run.operation.runtime()) {
  const Manifest& manifest = run.manifest();
  const bool resumes = plan.resumes && !plan.kept.empty() && !manifest.routes.empty() &&
                       manifest.upgrade.errors.is_on;
  if (!plan.watches_answers && !resumes) return;
  proxies_ = proxyHostsOf(run.operation.inventory());
  const std::set<InstanceId> kept =
      resumes ? std::set(plan.kept.begin(), plan.kept.end()) : std::set<InstanceId>();
  tally_ = AnswerTally(publishedAddresses(progress, kept),
                       std::ranges::any_of(manifest.routes, &HttpRoute::sticky));
  fresh_instances_ = kept.size();
  for (const Endpoint& one : progress.published)
    if (one.state == EndpointState::kReady)
      (kept.contains(one.instance) ? fresh_ : old_) = instanceAt(one);
}

Result<void> AnswerWatch::begin(Progress& progress) {
  if (fresh_instances_ == 0) return {};
  open({}, progress);
  return judge(progress);
}

// Whether the old and the new version answer at the same address until the wave ends.
bool AnswerWatch::isMixed(const Wave& wave) const {
  return !itemsOf<ReloadStep>(planOf(wave.steps)).empty() ||
         (std::ranges::any_of(run_.manifest().ports, &Port::socket) &&
          std::holds_alternative<StartStep>(wave.steps.front()));
}

// Reads the proxies' counters. A proxy that has once failed to answer is not asked again.
void AnswerWatch::count(const AnswerTally::Addresses& renewed) {
  std::erase_if(proxies_, [&](const HostName& host) { return run_.operation.deaf.contains(host); });
  AnswerTally::Counts counts;
  for (auto& [host, reply] : askProxies(run_.operation, proxies_,
                                        {.service = run_.service().str(),
                                         .servers = true,
                                         .is_fresh = true,
                                         .renewed = {renewed.begin(), renewed.end()}}))
    counts[host] = std::move(reply.servers);
  std::erase_if(proxies_, [&](const HostName& host) { return !counts.contains(host); });
  tally_.take(counts, clock_.elapsed());
  has_counted_ = true;
}

void AnswerWatch::open(const Wave& wave, const Progress& progress) {
  AnswerTally::Addresses addresses;
  const std::set<InstanceId> failed = progress.failed();
  for (const InstanceId& id : renewedIn(wave)) {
    const auto running = progress.results.started.find(id);
    if (running == progress.results.started.end() || failed.contains(id)) continue;
    const auto host = run_.operation.fleet.await(running->second.host);
    if (!host) continue;
    ++fresh_instances_;
    fresh_ = running->second;
    for (const auto& [name, port] : running->second.ports)
      addresses.insert(serverAddress((*host)->published_address, port));
  }
  count(addresses);
  const size_t all = std::max({progress.published.size(), fresh_instances_, size_t{1}});
  tally_.open(addresses, static_cast<double>(fresh_instances_) / static_cast<double>(all));
}

void AnswerWatch::beforeStep(const Wave& wave, size_t index, const Progress& progress) {
  if (proxies_.empty() || renewedIn(wave).empty()) return;
  const bool is_mixed = isMixed(wave);
  if (index == 0)
    for (const InstanceId& id : renewedIn(wave))
      if (const auto one = std::ranges::find(progress.published, id, &Endpoint::instance);
          one != progress.published.end() && one->state == EndpointState::kReady)
        old_ = instanceAt(*one);
  if (index == 0 && (is_mixed || !has_counted_)) count();
  // Visit the old instance now if this wave ends it before the verdict. Otherwise it is visited
  // later, and only if that matters.
  const bool ends_old_first = is_mixed || !std::holds_alternative<StartStep>(wave.steps.front());
  if (index == 0 && ends_old_first && tally_.evidence().old.succeeded >= protocol::kLeastAnswers)
    visitOld();
  if (index == 0 && is_mixed) tally_.suspend(publishedAddresses(progress, renewedIn(wave)));
  if (!is_mixed && std::holds_alternative<PublishStep>(wave.steps[index])) open(wave, progress);
}

Result<void> AnswerWatch::afterStep(const Wave& wave, size_t index, Progress& progress) {
  if (proxies_.empty() || renewedIn(wave).empty()) return {};
  if (!isMixed(wave))
    return std::holds_alternative<PublishStep>(wave.steps[index]) ? judge(progress)
                                                                  : Result<void>();
  if (index + 1 < wave.steps.size()) return {};
  open(wave, progress);
  return judge(progress);
}

void AnswerWatch::visitOld() {
  if (!old_statuses_) old_statuses_ = old_ ? visitRoutes(run_, *old_) : RouteStatuses();
}

// The counts cannot tell a scanner from a version that rejects visitors, so both versions are
// asked.
AnswerEvidence AnswerWatch::gatherEvidence() {
  AnswerEvidence evidence = tally_.evidence();
  if (rejectsAll(evidence) && !rejection_ && fresh_) {
    visitOld();
    rejection_ = findRejection(*old_statuses_, visitRoutes(run_, *fresh_));
  }
  evidence.rejects_route = rejection_ && rejection_->is_fault;
  return evidence;
}

Result<void> AnswerWatch::judge(Progress& progress) {
  Operation& operation = run_.operation;
  const auto verdict_now = [&] {
    return judgeAnswers(gatherEvidence(), run_.manifest().upgrade.errors, waited_);
  };
  AnswerVerdict verdict = verdict_now();
  if (verdict == AnswerVerdict::kWait) {
    operation.reached("watch answers");
    operation.events.phase("watching the answers to visitors");
  }
  while (verdict == AnswerVerdict::kWait && !proxies_.empty()) {
    const Timer timer(operation.runtime());
    CCTL_CHECK(operation.runtime().sleep(kCountAnswersEvery, operation.cancel));
    count();
    waited_ += timer.elapsed();
    verdict = verdict_now();
  }
  const AnswerEvidence evidence = tally_.evidence();
  const bool hangs = verdict == AnswerVerdict::kHangs;
  const bool rejects = verdict == AnswerVerdict::kRejects;
  const bool is_worse = hangs || rejects || verdict == AnswerVerdict::kWorse;
  const std::string shares =
      hangs     ? fmt::format("a new instance has answered no request for {}, unlike the old ones",
                              humanDuration(evidence.hanging_for))
      : rejects ? fmt::format("all {} answers of the new instances had a 4xx status; {}",
                              evidence.fresh.rejected, rejection_->text)
                : sharesText(evidence.fresh, evidence.old);
  if (evidence.fresh.total > 0) progress.results.shares = shares;
  const std::string& service = run_.service().str();
  const std::string advice = fmt::format("see 'clusterctl logs {}'", service);
  progress.fails_visitors = is_worse && (!run_.manifest().stateful || run_.manifest().overlaps());
  if (progress.fails_visitors) return fail(Code::kFailed, "{}: {}; {}", service, shares, advice);
  const bool asks_for_login = rejection_ && !rejection_->text.empty() && !rejection_->is_fault;
  if (asks_for_login && rejectsAll(evidence))
    operation.warnOnce(service,
                       fmt::format("all answers of the new instances had a 4xx status; {}. "
                                   "A new login can cause that, so the rollout goes on; {}",
                                   rejection_->text, advice));
  else if (!rejects && rejectsAll(evidence) && 4 * evidence.old.rejected < evidence.old.succeeded)
    operation.warnOnce(service,
                       "all answers of the new instances had a 4xx status. A scanner can cause "
                       "that, so the rollout goes on; " +
                           advice);
  const std::string_view why_not =
      is_worse                                  ? "It may have changed its data"
      : verdict == AnswerVerdict::kUnavailable  ? "A 503 may mean maintenance"
      : hasManyErrors(evidence) && !has_warned_ ? "That is no clear evidence against this version"
                                                : "";
  has_warned_ |= !why_not.empty();
  if (!why_not.empty())
    operation.events.warning(
        service, fmt::format("{}. {}, so the rollout goes on; {}", shares, why_not, advice));
  else if (verdict == AnswerVerdict::kGood)
    operation.events.step(service, shares);
  if (verdict != AnswerVerdict::kWait && verdict != AnswerVerdict::kUnknown) proxies_.clear();
  return {};
}

}  // namespace cctl::ops
