#include "ops/artifacts/chain.h"

#include <algorithm>
#include <map>
#include <optional>
#include <string>
#include <utility>

#include "base/file.h"
#include "model/core/public_address.h"
#include "ops/artifacts/leader_copy.h"

namespace cctl::ops {
namespace {

constexpr Millis kAwaitOtherChain{2'000};

bool isThisMachine(const HostConnection& host) {
  static const std::string kBootId = readFile("/proc/sys/kernel/random/boot_id").value_or("");
  return !host.hello.boot_id.empty() && kBootId.starts_with(host.hello.boot_id);
}

ChainMember chainMemberOf(const Inventory& inventory, HostConnection* host,
                          const ServiceName& service) {
  const auto label = [&](const char* name) {
    const Host* known = inventory.findHost(host->name);
    return known != nullptr && known->labels.contains(name) ? known->labels.at(name) : "";
  };
  return {host,
          service,
          {.zone = label("zone"),
           .rack = label("rack"),
           .is_public = isPublicAddress(host->published_address),
           .is_sender = isThisMachine(*host)}};
}

std::vector<ChainMember> inChainOrder(const std::vector<ChainMember>& members) {
  std::vector<ChainHost> places;
  places.reserve(members.size());
  for (const ChainMember& member : members) places.push_back(member.place);
  std::vector<ChainMember> ordered;
  for (const size_t index : orderChain(places)) ordered.push_back(members[index]);
  return ordered;
}

struct ChainSurvey {
  std::vector<std::vector<ChainMember>> groups{};  // each is worth a chain, and in its order
  std::vector<ChainMember> holders{};
};

ChainSurvey surveyForChains(Operation& operation, const ServiceName& service, const Pusher& pusher,
                            const std::vector<HostConnection*>& hosts,
                            const ChainStaging& staging) {
  const auto offers = forEachOf<protocol::OfferReply>(
      operation.fleet, hosts, [&](HostConnection* host) { return staging.offer(*host); });
  ChainSurvey survey;
  std::map<std::pair<std::string, uint64_t>, std::vector<ChainMember>> by_lack;
  for (size_t i = 0; i < hosts.size(); ++i) {
    if (!offers[i]) continue;
    const ChainMember member = chainMemberOf(operation.inventory(), hosts[i], service);
    if (offers[i]->has_release || !offers[i]->held_by.empty()) {
      survey.holders.push_back(member);
      continue;
    }
    const Pusher::Lack lack = pusher.estimateLack(*offers[i]);
    by_lack[{lack.base_version, lack.most_bytes}].push_back(member);
  }
  for (const auto& [lack, members] : by_lack)
    if (auto group = inChainOrder(members); isWorthAChain(lack.second, group.size()))
      survey.groups.push_back(std::move(group));
  return survey;
}

// The host that may still have the pack of an earlier chain or upload. The last host of a chain has
// sent nothing yet.
std::optional<ChainMember> findSeed(Operation& operation, const ReleaseSource::Holder& holder,
                                    const std::vector<ChainMember>& holders) {
  std::optional<ChainMember> seed;
  if (holder.pack) {
    if (const auto host = operation.fleet.await(holder.host))
      seed = chainMemberOf(operation.inventory(), *host, holder.service);
  } else if (const std::vector<ChainMember> ordered = inChainOrder(holders); !ordered.empty()) {
    seed = ordered.back();
  }
  if (seed) seed->place.is_seed = true;
  return seed;
}

// The next host replaces one that fails before it has chosen a pack.
ChainEnd runChainOf(Operation& operation, std::vector<ChainMember> members,
                    const ChainSetting& setting) {
  for (;;) {
    members = inChainOrder(members);
    const auto first = members.begin() + (members.front().place.is_seed ? 1 : 0);
    if (members.end() - first < 2 || operation.isCancelled()) return {};
    ChainEnd end = runChain(operation, members, setting);
    if (!end.has_first_failed) return end;
    members.erase(first);
  }
}

}  // namespace

void spreadInChains(Operation& operation, const ReleaseSource& release,
                    ReleaseSource::Holder& holder, const Pusher& pusher,
                    const std::vector<HostConnection*>& hosts, const ChainStaging& staging) {
  if (!operation.inventory().chains_transfers || !release.store ||
      !isWorthAChain(pusher.estimateLack({}).most_bytes, hosts.size()))
    return;
  for (;;) {
    ChainSurvey survey = surveyForChains(operation, release.info.service, pusher, hosts, staging);
    if (survey.groups.empty()) return;
    ChainSetting setting{staging, hasInstalledLeader(operation)};
    // The leader copies from a host that has the release, and needs no upload at all.
    if (setting.has_leader && (!holder.host.empty() || !survey.holders.empty())) {
      if (!holder.pack) return;
      setting.only_pack = holder.pack->id;
    }
    // A host serves one chain at a time.
    if (const auto seed = findSeed(operation, holder, survey.holders))
      std::ranges::max_element(survey.groups, {}, [](const auto& group) {
        return group.size();
      })->push_back(*seed);
    std::vector<ChainEnd> ends(survey.groups.size());
    operation.runtime().forEach(ends.size(), ends.size(), [&](size_t i) {
      if (setting.only_pack.empty() || survey.groups[i].back().place.is_seed)
        ends[i] = runChainOf(operation, survey.groups[i], setting);
    });
    for (const ChainEnd& end : ends)
      if (end.holder && (end.holder->pack || holder.host.empty())) holder = *end.holder;
    if (std::ranges::none_of(ends, &ChainEnd::is_locked)) return;
    if (operation.reported->isNew("chain of " + release.info.service.str()))
      operation.events.step(
          "", fmt::format("waiting for another command that is sending {}", release.info.service));
    if (!operation.runtime().sleep(kAwaitOtherChain, operation.cancel)) return;
  }
}

}  // namespace cctl::ops
