#include "shim/links/primary_watch.h"

#include <algorithm>

#include "model/core/primary.h"
#include "shim/supervise/member_watch.h"

namespace cctl::shim {
namespace {

constexpr Millis kRoleProbeEvery{1'000};
constexpr Millis kRoleSearchEvery{250};
constexpr Millis kPatientRoleTimeout{15'000};

ProbeTarget roleTargetOf(const Endpoint& endpoint, const std::string& probe) {
  ProbeTarget target;
  target.probe = roleProbeOf(endpoint.primary_probe.empty() ? probe : endpoint.primary_probe);
  if (endpoint.ports.contains(target.probe.port))
    target.port = endpoint.ports.at(target.probe.port);
  target.addresses = {endpoint.address};
  target.excuses_silence = true;
  return target;
}

}  // namespace

void PrimaryWatch::setMembers(const std::vector<Endpoint>& endpoints) {
  const std::string probe = primaryProbeOf(endpoints);
  auto before = std::exchange(members_, {});
  for (const Endpoint& one : endpoints) {
    const int index = one.instance.index;
    ProbeTarget target = roleTargetOf(one, probe);
    auto known = before.extract(index);
    if (known && known.mapped().target.addresses == target.addresses &&
        known.mapped().target.port == target.port)
      members_.insert(std::move(known));  // it keeps its address, which its attempts refer to
    else if (known && choice_.last == index)
      choice_.last.reset();
    members_[index].endpoint = one;
    members_[index].target = std::move(target);
  }
  choose();
  tick();
}

void PrimaryWatch::tick() {
  const Millis interval = choice_.is_confirmed ? kRoleProbeEvery : kRoleSearchEvery;
  for (auto& [index, member] : members_)
    if (!member.attempt && member.asked_at + interval <= loop_.now()) ask(member);
  timer_ = loop_.after(kRoleSearchEvery, [this] { tick(); });
}

void PrimaryWatch::ask(Member& member) {
  member.asked_at = loop_.now();
  const auto done = [this, &member](Verdict verdict, const std::string& /*answer*/) {
    const bool was_silent = member.answer == RoleAnswer::kSilent;
    member.attempt.reset();
    if (verdict == Verdict::kUnheard) {
      member.answer = RoleAnswer::kSilent;
      if (!was_silent) callbacks_.on_silence({member.endpoint.address, member.target.port});
      if (!choice_.is_confirmed && !member.patient) askPatiently(member);
    } else {
      member.answer = verdict == Verdict::kGood ? RoleAnswer::kYes : RoleAnswer::kNo;
      member.patient.reset();
    }
    choose();
  };
  member.attempt = ProbeAttempt::begin(loop_, member.target, done);
}

// A late answer may be outdated, so it never counts against a timely one.
void PrimaryWatch::askPatiently(Member& member) {
  ProbeTarget target = member.target;
  target.attempt_timeout = kPatientRoleTimeout;
  const auto done = [this, &member](Verdict verdict, const std::string& /*answer*/) {
    const int index = member.endpoint.instance.index;
    member.patient.reset();
    if (verdict == Verdict::kGood && !choice_.is_confirmed) choice_.last = index;
    if (verdict == Verdict::kBad && choice_.last == index) choice_.last.reset();
    choose();
  };
  member.patient = ProbeAttempt::begin(loop_, target, done);
}

void PrimaryWatch::choose() {
  std::map<int, RoleAnswer> answers;
  for (const auto& [index, member] : members_) answers[index] = member.answer;
  const PrimaryChoice next = choosePrimary(answers, choice_);
  if (std::exchange(choice_, next) != next) callbacks_.on_choice(next);
}

std::vector<Endpoint> PrimaryWatch::chosen() const {
  std::vector<Endpoint> endpoints;
  if (choice_.index)
    endpoints.emplace_back(members_.at(*choice_.index).endpoint).state = EndpointState::kReady;
  return endpoints;
}

std::vector<Destination> PrimaryWatch::probed() const {
  std::vector<Destination> ports;
  for (const auto& [index, member] : members_)
    if (const Endpoint& one = member.endpoint; one.state == EndpointState::kReady)
      ports.push_back({one.instance, one.host, {one.address, member.target.port}});
  return ports;
}

}  // namespace cctl::shim
