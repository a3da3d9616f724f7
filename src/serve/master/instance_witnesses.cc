#include "serve/master/instance_witnesses.h"

#include <algorithm>

namespace cctl::serve {
namespace {

using WitnessFinding = WitnessRounds::Finding;

constexpr Millis kWitnessTickEvery{250};
constexpr size_t kMostQuestionsPerTick = 600;

// Those on third hosts, or else those on the witness's own.
std::vector<const Endpoint*> replicasToCompare(const ClusterSnapshot& cluster,
                                               const Endpoint& suspect, const HostName& witness) {
  std::vector<const Endpoint*> replicas;
  for (const Endpoint& one : cluster.services.at(suspect.instance.service)->endpoints.endpoints)
    if (one.state == EndpointState::kReady && one.host != suspect.host &&
        cluster.stateOf(one.host.str()) == HostState::kUp)
      replicas.push_back(&one);
  const auto is_own = [&](const Endpoint* one) { return one->host == witness; };
  if (!std::ranges::all_of(replicas, is_own)) std::erase_if(replicas, is_own);
  return replicas;
}

ops::FailoverObstacle recordOfFinding(const Placed& placed, const WitnessRounds& rounds,
                                      bool is_braked) {
  using Kind = ops::FailoverObstacle::Kind;
  const Kind of_loss = is_braked ? Kind::kUnansweredBraked : Kind::kUnanswered;
  return {.kind = rounds.finding() == WitnessFinding::kLost      ? of_loss
                  : rounds.finding() == WitnessFinding::kAnswers ? Kind::kAnswering
                                                                 : Kind::kUnverified,
          .service = placed.instance.service.str(),
          .index = placed.instance.index,
          .host = placed.host.str(),
          .why = rounds.evidence()};
}

}  // namespace

void InstanceWitnesses::tick() {
  const Millis now = context_.runtime.now();
  if (now < next_tick_) return;
  next_tick_ = now + kWitnessTickEvery;
  const bool leads = context_.campaign.term() != nullptr;
  const UnheardHosts unheard = leads ? hosts_.unheard() : UnheardHosts();
  const auto cluster = unheard.witnesses.empty() ? nullptr : context_.model.snapshot();
  const bool brake_has_changed = std::exchange(was_braked_, unheard.is_braked) != unheard.is_braked;

  std::vector<Question> questions;
  std::set<ServiceName> changed;
  ops::Obstacles findings;
  std::unique_lock lock(mutex_);
  suspects_ = cluster ? findSuspects(*cluster, unheard) : Suspects();
  for (const auto& [placed, suspect] : suspects_) {
    WitnessRounds& rounds = suspect->rounds;
    rounds.endLateRounds(now);
    if (rounds.isDue(now) && questions.size() < kMostQuestionsPerTick)
      questions.append_range(beginRound(*cluster, suspect, unheard.witnesses.at(placed.host)));
    if (rounds.finding() == WitnessFinding::kNone) continue;
    findings.push_back(recordOfFinding(placed, rounds, unheard.is_braked));
    if (std::exchange(suspect->shown, rounds.finding()) != rounds.finding() || brake_has_changed)
      changed.insert(placed.instance.service);
  }
  lock.unlock();

  for (const Question& question : questions) ask(question);
  if (leads) obstacles_.setFindingsOfWitnesses(std::move(findings));
  for (const ServiceName& service : changed) context_.revisit(service, Millis(0));
}

// It keeps the rounds of those that it knows, unless they have moved to other ports.
InstanceWitnesses::Suspects InstanceWitnesses::findSuspects(const ClusterSnapshot& cluster,
                                                            const UnheardHosts& unheard) const {
  Suspects found;
  for (const auto& [name, service] : cluster.services)
    for (const Endpoint& endpoint : service->endpoints.endpoints) {
      if (!unheard.witnesses.contains(endpoint.host)) continue;
      const Placed placed{endpoint.instance, endpoint.host};
      const auto known = suspects_.find(placed);
      if (known != suspects_.end() && known->second->endpoint.ports == endpoint.ports &&
          known->second->endpoint.address == endpoint.address) {
        found.insert(*known);
        continue;
      }
      // The inventory's manifest may have a check that was never deployed.
      const auto deployed = cluster.manifests.find(name);
      if (deployed == cluster.manifests.end()) continue;
      if (const auto check = witnessCheckOf(*deployed->second))
        found[placed] = std::make_shared<Suspect>(Suspect{endpoint, *check});
    }
  return found;
}

std::vector<InstanceWitnesses::Question> InstanceWitnesses::beginRound(
    const ClusterSnapshot& cluster, const std::shared_ptr<Suspect>& suspect,
    const std::vector<HostName>& witnesses) const {
  using Tried = WitnessRounds::Tried;
  const auto request = suspect->check.requestFor(suspect->endpoint);
  if (!request) return {};
  std::vector<Question> questions;
  for (const HostName& name : witnesses) {
    const Result<Session> witness = context_.sessions.find(name);
    if (!witness) continue;
    questions.push_back({suspect, *witness, Tried::kInstance, *request});
    const auto replicas = replicasToCompare(cluster, suspect->endpoint, name);
    if (replicas.empty()) continue;
    const Endpoint& replica = *replicas[suspect->turn++ % replicas.size()];
    const Tried tried = replica.host == name ? Tried::kOwnReplica
                        : replica.version == suspect->endpoint.version
                            ? Tried::kReplica
                            : Tried::kReplicaOfOtherVersion;
    if (const auto control = suspect->check.requestFor(replica))
      questions.push_back({suspect, *witness, tried, *control});
  }
  if (questions.empty()) return {};
  const int round =
      suspect->rounds.begin(questions.size(), request->timeout, context_.runtime.now());
  for (Question& question : questions) question.round = round;
  return questions;
}

void InstanceWitnesses::ask(const Question& question) {
  question.witness->shim->send<protocol::EndpointProbeReply>(
      question.request,
      [this, suspect = question.suspect, witness = question.witness->name, tried = question.tried,
       round = question.round](const Result<protocol::EndpointProbeReply>& reply) {
        const std::lock_guard lock(mutex_);
        suspect->rounds.onReply(round, witness, tried,
                                reply ? std::optional(reply->result) : std::nullopt,
                                context_.runtime.now());
      });
}

ops::Witnessed InstanceWitnesses::findingsOf(const ServiceName& service) const {
  ops::Witnessed found;
  const std::lock_guard lock(mutex_);
  for (auto one = suspects_.lower_bound({{service, 0}, HostName()});
       one != suspects_.end() && one->first.instance.service == service; ++one) {
    const WitnessRounds& rounds = one->second->rounds;
    if (rounds.finding() == WitnessFinding::kLost)
      found.lost[one->first] = {context_.runtime.now() - rounds.failingSince()};
    // A weaker check than `ready` undoes only the withdrawal that it has caused.
    if (rounds.finding() == WitnessFinding::kAnswers &&
        (one->second->check.shows_readiness || rounds.wasEverLost()))
      found.ready.insert(one->first);
  }
  return found;
}

}  // namespace cctl::serve
