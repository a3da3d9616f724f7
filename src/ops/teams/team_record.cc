#include "ops/teams/team_record.h"

#include <algorithm>
#include <utility>

#include "ops/state/record_codec.h"
#include "ops/state/records.h"

namespace cctl::ops {

CCTL_DESCRIBE(TeamSize) { v("instances", m.instances), v("bytes", m.bytes); }
CCTL_DESCRIBE(TeamClaim) {
  v("team", m.team), v("handed_spec", m.handed_spec), v("sizes", m.reserved), v("lock", m.lock);
}

namespace {

constexpr char kTeamsKey[] = "teams";

struct StoredClaims {
  std::map<std::string, TeamClaim> names{};
};
CCTL_DESCRIBE(StoredClaims) { v("names", m.names); }

Result<TeamClaims> decodeClaims(const protocol::RegisterValue& stored) {
  CCTL_TRY(StoredClaims record, readRecord<StoredClaims>(stored.value, kTeamsKey));
  TeamClaims claims;
  for (auto& [name, claim] : record.names) claims.emplace(ServiceName(name), std::move(claim));
  return claims;
}

}  // namespace

TeamSizes withTeamSize(TeamSizes sizes, TeamSize size) {
  const auto covers = [](const TeamSize& large, const TeamSize& small) {
    return large.instances >= small.instances && large.bytes >= small.bytes;
  };
  if (size.instances == 0 ||
      std::ranges::any_of(sizes, [&](const TeamSize& one) { return covers(one, size); }))
    return sizes;
  std::erase_if(sizes, [&](const TeamSize& one) { return covers(size, one); });
  sizes.push_back(size);
  std::ranges::sort(sizes, {}, &TeamSize::bytes);
  return sizes;
}

uint64_t peakOfTeamSizes(const TeamSizes& sizes) {
  uint64_t peak = 0;
  uint64_t counted_bytes = 0;  // of each instance of the next entry
  for (const TeamSize& one : sizes) {
    peak += one.instances * (one.bytes - counted_bytes);
    counted_bytes = one.bytes;
  }
  return peak;
}

Result<TeamClaims> readTeamClaims(registry::Registers& registers) {
  return registers.read(kTeamsKey).and_then(decodeClaims);
}

Result<void> updateTeamClaims(registry::Registers& registers,
                              const std::function<Result<void>(TeamClaims&)>& change) {
  const auto next = [&](const protocol::RegisterValue& stored) -> Result<JsonText> {
    CCTL_TRY(TeamClaims claims, decodeClaims(stored));
    CCTL_CHECK(change(claims));
    StoredClaims record;
    for (auto& [name, claim] : claims) record.names.emplace(name.str(), std::move(claim));
    return writeRecord(record);
  };
  CCTL_CHECK(registry::update(registers, kTeamsKey, next));
  return {};
}

bool isClaimedBy(const TeamClaims& claims, const Inventory& inventory, const std::string& team,
                 const ServiceName& name) {
  const auto claim = claims.find(name);
  if (claim == claims.end() || claim->second.team != team) return false;
  const auto deployed = inventory.stand_ins.find(name);
  return deployed == inventory.stand_ins.end() || deployed->second->manifest.team == team ||
         deployed->second->digest == claim->second.handed_spec;
}

Result<std::set<ServiceName>> readUsedNames(registry::Registers& registers) {
  constexpr std::string_view kRetired = "retired/";
  CCTL_TRY(const std::vector<ServiceName> deployed, deployedServices(registers));
  std::set<ServiceName> names(deployed.begin(), deployed.end());
  CCTL_TRY(const std::vector<std::string> marks, registers.list(std::string(kRetired)));
  for (const std::string& key : marks) names.emplace(key.substr(kRetired.size()));
  return names;
}

}  // namespace cctl::ops
