#include "serve/master/staging_survey.h"

#include "ops/state/secret_record.h"

namespace cctl::serve {
namespace {

constexpr size_t kRunsPerSecretsCheck = 8;
constexpr size_t kSurveyThreads = 4;

// The services that the host may lack. Without an answer, as from an older shim, that is all.
std::vector<std::string> askUnstaged(SessionPool& sessions, const HostName& host,
                                     const std::vector<const protocol::StagedDeploy*>& deploys,
                                     const CancelToken& cancel) {
  protocol::UnstagedRequest request;
  protocol::UnstagedReply all;
  for (const protocol::StagedDeploy* one : deploys) {
    request.deploys.push_back(*one);
    all.services.push_back(one->service);
  }
  const auto reply = sessions.find(host).and_then([&](const Session& session) {
    return session->shim->call<protocol::UnstagedReply>(request, Deadline::in(ops::kRequestTimeout),
                                                        &cancel);
  });
  return reply.value_or(all).services;
}

}  // namespace

StagingSurvey::Suspects StagingSurvey::run(const Term& term, const ServiceMap& deployed) {
  ++runs_;
  // Another inventory may make other hosts eligible, and anything may have changed between terms.
  const std::shared_ptr<const Inventory> inventory = context_.model.inventory();
  if (inventory != inventory_ || term.number != term_) asked_over_.clear();
  inventory_ = inventory;
  term_ = term.number;
  std::erase_if(services_, [&](const auto& one) { return !deployed.contains(one.first); });
  for (const auto& [name, manifest] : deployed)
    (void)readService(manifest, context_.model.service(name).get());  // a later run reads it again
  Suspects suspects;
  const Questions questions = takeQuestions(deployed, suspects);
  std::vector<HostName> hosts;
  for (const auto& [host, deploys] : questions) hosts.push_back(host);
  std::vector<std::vector<std::string>> lacking(hosts.size());
  context_.runtime.clock->forEach(hosts.size(), kSurveyThreads, [&](size_t i) {
    lacking[i] = askUnstaged(context_.sessions, hosts[i], questions.at(hosts[i]), term.cancel);
  });
  for (size_t i = 0; i < hosts.size(); ++i)
    for (const std::string& service : lacking[i]) suspects[ServiceName(service)].insert(hosts[i]);
  return suspects;
}

Result<void> StagingSurvey::readService(const Manifest& manifest, const ServiceView* service) {
  const ServiceName& name = manifest.service;
  if (!manifest.failover || service == nullptr || !service->desired.rolling_to.empty()) {
    services_.erase(name);
    return {};
  }
  const ops::Desired& desired = service->desired;
  const auto known = services_.find(name);
  const bool has_same_spec =
      known != services_.end() && known->second.deploy.spec_digest == desired.spec_digest;
  // A command that stores secrets strikes off every host that it does not reach.
  if (has_same_spec && runs_ % kRunsPerSecretsCheck != 0) return {};
  CCTL_TRY(const uint64_t revision, ops::readSecretHostsRevision(context_.registers, name));
  if (has_same_spec && known->second.secrets_revision == revision) return {};
  CCTL_TRY(const auto release,
           ops::readReleaseDigest(context_.registers, name, Version(desired.version)));
  CCTL_TRY(auto keepers, ops::readSecretHosts(context_.registers, name));
  services_[name] = {{name.str(), desired.version, manifest.has_release ? release.value_or("") : "",
                      desired.spec_digest},
                     revision,
                     std::move(keepers)};
  return {};
}

StagingSurvey::Questions StagingSurvey::takeQuestions(const ServiceMap& deployed,
                                                      Suspects& suspects) {
  std::set<HostName> up;
  std::set<HostName> returned;
  for (const auto cluster = context_.model.snapshot(); const auto& [name, host] : cluster->hosts) {
    const Session session =
        host->state == HostState::kUp ? context_.sessions.find(name).value_or(nullptr) : nullptr;
    if (std::exchange(asked_over_[name], session).lock() != session && session)
      returned.insert(name);
    if (session) up.insert(up.end(), name);
  }
  Questions questions;
  for (auto& [name, service] : services_) {
    const std::set<HostName>& due = std::exchange(service.is_new, false) ? up : returned;
    if (due.empty()) continue;
    for (const HostName& host : eligibleHosts(*inventory_, deployed.at(name))) {
      if (!due.contains(host)) continue;
      if (service.keepers && !service.keepers->contains(host))
        suspects[name].insert(host);
      else
        questions[host].push_back(&service.deploy);
    }
  }
  return questions;
}

}  // namespace cctl::serve
