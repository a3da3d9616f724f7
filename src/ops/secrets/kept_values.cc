#include "ops/secrets/kept_values.h"

#include <algorithm>
#include <nlohmann/json.hpp>

#include "base/stored_format.h"

namespace cctl::ops {
namespace {

constexpr char kRolloutsEntry[] = ".rollouts";  // no secret can have this name
constexpr int kRolloutsFormat = 1;

Json encodeValues(const RolloutValues& values) {
  Json variables = Json::array();
  for (const VariableSet& one : values.variables) {
    Json hosts = Json::array();
    for (const HostName& host : one.hosts) hosts.push_back(host.str());
    variables.push_back({{"hosts", hosts}, {"facts", one.facts}, {"hidden", one.hidden}});
  }
  return {{"revision", values.revision},
          {"secrets", values.secrets},
          {"variables", variables},
          {"uses_variables", values.uses_variables}};
}

RolloutValues decodeValues(const Json& json) {
  RolloutValues values{
      json.at("revision"), json.value("secrets", SecretValues()), {}, json.at("uses_variables")};
  for (const Json& one : json.at("variables")) {
    VariableSet& set = values.variables.emplace_back(
        VariableSet{{}, one.at("facts"), one.at("hidden").get<std::vector<std::string>>()});
    for (const Json& host : one.at("hosts")) set.hosts.emplace(host.get<std::string>());
  }
  return values;
}

}  // namespace

bool keepsKey(const HostName& host, const std::set<HostName>& masters, const std::string& key) {
  const std::string owner = hostInSecretKey(key);
  return owner.empty() || owner == host.str() || masters.contains(host);
}

RolloutValues RolloutValues::partFor(const HostName& host,
                                     const std::set<HostName>& masters) const {
  RolloutValues part{revision, secrets, {}, uses_variables};
  std::erase_if(part.secrets, [&](const auto& one) { return !keepsKey(host, masters, one.first); });
  if (const VariableSet* own = variablesOf(variables, host)) part.variables = {*own};
  return part;
}

const RolloutValues* KeptValues::find(const std::string& revision) const {
  if (revision.empty()) return nullptr;
  if (working.revision == revision) return &working;
  const auto found = std::ranges::find(staged, revision, &RolloutValues::revision);
  return found == staged.end() ? nullptr : &*found;
}

std::map<std::string, std::string> encodeKept(const KeptValues& kept) {
  Json json{{"format", kRolloutsFormat},
            {"working", encodeValues(kept.working)},
            {"staged", Json::array()}};
  json["working"].erase("secrets");
  for (const RolloutValues& one : kept.staged) json["staged"].push_back(encodeValues(one));
  std::map<std::string, std::string> entries = kept.working.secrets;
  entries[kRolloutsEntry] = dumpJson(json);
  return entries;
}

Result<KeptValues> decodeKept(protocol::StoredSecrets stored) {
  KeptValues kept{stored.spec_digest};
  if (const auto entry = stored.values.extract(kRolloutsEntry)) {
    try {
      const Json json = Json::parse(entry.mapped());
      CCTL_CHECK(refuseNewerFormat(json, kRolloutsFormat, "the record of its secrets"));
      kept.working = decodeValues(json.at("working"));
      for (const Json& one : json.at("staged")) kept.staged.push_back(decodeValues(one));
    } catch (const std::exception&) {  // its message could quote a value
      return fail(Code::kCorrupt, "the record of its secrets is damaged");
    }
  }
  kept.working.secrets = std::move(stored.values);
  return kept;
}

// `wanted` may lack the secrets that only hooks use.
Sameness compareRevision(const RolloutValues& wanted, const std::string& revision,
                         const std::set<HostName>& keepers, const std::set<HostName>& masters,
                         const std::map<HostName, KeptValues>& kept) {
  bool is_found = false;
  std::vector<VariableSet> known;
  for (const auto& [host, all] : kept) {
    const RolloutValues* values = all.find(revision);
    if (values == nullptr) continue;
    if (!std::ranges::includes(values->secrets, wanted.partFor(host, masters).secrets) ||
        values->uses_variables != wanted.uses_variables)
      return Sameness::kDifferent;
    is_found = true;
    if (variablesOf(known, host) == nullptr)
      known.insert(known.end(), values->variables.begin(), values->variables.end());
  }
  for (const VariableSet& now : wanted.variables)
    for (const HostName& host : now.hosts) {
      const VariableSet* then = variablesOf(known, host);
      if (then != nullptr && then->facts != now.facts) return Sameness::kDifferent;
      if (then == nullptr && keepers.contains(host)) is_found = false;
    }
  return is_found ? Sameness::kSame : Sameness::kUnknown;
}

}  // namespace cctl::ops
