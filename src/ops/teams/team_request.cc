#include "ops/teams/team_request.h"

#include <algorithm>
#include <nlohmann/json.hpp>
#include <utility>
#include <vector>

#include "base/digest.h"
#include "base/json.h"
#include "model/core/secrets.h"
#include "model/core/utf8.h"
#include "model/parse/flatten.h"
#include "model/render/member_uses.h"
#include "model/render/repository.h"
#include "model/render/secret_uses.h"
#include "ops/checkout/job_settings.h"
#include "ops/secrets/secret_reader.h"
#include "ops/secrets/secret_values.h"
#include "ops/teams/team_admission.h"
#include "ops/teams/team_services.h"
#include "protocol/stored_secrets.h"

namespace cctl::ops {
namespace {

constexpr int kTeamFilesFormat = 1;
constexpr size_t kMostTeamManifests = 200;
constexpr char kOwnerOfBackupSecrets[] = "clusterctl-backups";  // in the place of a service

Result<void> checkTeamFilesSize(size_t size) {
  if (size <= kLargestTeamFiles) return {};
  return fail(Code::kBadInput,
              "a team's manifests, templates and secrets may take {} MiB; move large files into "
              "a release",
              kLargestTeamFiles >> 20U);
}

Result<void> checkSentSecrets(const ServiceName& process, const SecretValues& values) {
  for (const auto& [name, value] : values)
    if (value.size() < kShortestSecret || findBadByte(value) || value.contains('\0'))
      return fail(Code::kBadInput, "{}: the secret {} is too short, or is not text",
                  printable(process.str()), printable(name));
  return {};
}

// Hosts keep the values under it, so that an edited `backups` never gets the earlier ones.
std::string digestOfBackups(const Inventory& inventory) {
  return sha256Hex(inventory.source.find("backups")->canonical());
}

std::vector<HostName> hostsOfMasters(const Operation& operation) {
  const std::set<HostName> hosts = masterKeepers(operation.inventory(), operation.secrets);
  return {hosts.begin(), hosts.end()};
}

Result<SecretValues> loadBackupSecrets(Operation& operation) {
  const Inventory& inventory = operation.inventory();
  if (membersNamedIn(repositoryTexts(*inventory.backups), "secret").empty()) return SecretValues();
  const protocol::SecretsGetRequest request{kOwnerOfBackupSecrets, digestOfBackups(inventory)};
  for (const HostConnection* host : connectedOf(operation.fleet, hostsOfMasters(operation)))
    if (auto stored = host->shim->call<protocol::StoredSecrets>(
            request, Deadline::in(kRequestTimeout), operation.cancel))
      return std::move(stored->values);
  return fail(Code::kRefused,
              "nothing was changed: the masters lack the secrets of `backups`; an operator's "
              "'clusterctl apply' over SSH stores them");
}

}  // namespace

Result<std::string> encodeTeamFiles(const TeamFiles& files) {
  Json manifests = Json::array();
  for (const Node& manifest : files.manifests) manifests.push_back(writeYaml(manifest));
  Json secrets = Json::object();
  for (const auto& [process, values] : files.secrets) secrets[process.str()] = values;
  std::string text = dumpJson({{"format", kTeamFilesFormat},
                               {"cluster", files.cluster},
                               {"team", files.team},
                               {"manifests", manifests},
                               {"templates", files.templates},
                               {"secrets", secrets}});
  CCTL_CHECK(checkTeamFilesSize(text.size()));
  return text;
}

Result<TeamFiles> decodeTeamFiles(const std::string& text) {
  CCTL_CHECK(checkTeamFilesSize(text.size()));
  CCTL_TRY(const Json json, parseJson(text));
  try {
    if (json.at("format") != kTeamFilesFormat)
      return fail(Code::kRefused,
                  "this master cannot read the team's files; an operator upgrades it with "
                  "'clusterctl serve --install'");
    TeamFiles files{.cluster = json.at("cluster"), .team = json.at("team")};
    if (json.at("manifests").size() > kMostTeamManifests)
      return fail(Code::kBadInput, "a team may send at most {} manifests", kMostTeamManifests);
    size_t size = 0;  // with their aliases
    for (const Json& one : json.at("manifests")) {
      const std::string name = fmt::format("manifest {} of the team", files.manifests.size() + 1);
      CCTL_TRY(const Node unnamed, parseSentManifest(one, name));
      CCTL_CHECK(checkTeamFilesSize(size += textBytesOf(unnamed)));
      const Node* service = unnamed.find("service");
      CCTL_TRY(files.manifests.emplace_back(),
               parseSentManifest(one, service != nullptr
                                          ? printable(service->text(), 100) + " as it was sent"
                                          : name));
    }
    json.at("templates").get_to(files.templates);
    for (const auto& [process, values] : json.at("secrets").items()) {
      const ServiceName name(process);
      CCTL_CHECK(checkSentSecrets(name, files.secrets[name] = values.get<SecretValues>()));
    }
    return files;
  } catch (const Json::exception&) {
    // The parser's message may quote a secret.
    return fail(
        Code::kBadInput,
        "a team's token needs the files of a team's inventory, whose cluster.yaml has `team`");
  }
}

Result<std::shared_ptr<const Inventory>> useTeamInventory(Operation& operation,
                                                          const TeamFiles* sent) {
  CCTL_TRY(std::shared_ptr<const Inventory> inventory, readTeamServices(operation));
  if (inventory) operation.fleet.useInventory(inventory);
  if (sent == nullptr) return inventory;
  CCTL_TRY(const Team* team, teamOfOperation(operation));
  const Inventory& known = operation.inventory();
  CCTL_TRY(Inventory whole, withTeamFiles(withStandIns(known, known.stand_ins), *team, *sent));
  inventory = std::make_shared<const Inventory>(std::move(whole));
  operation.fleet.useInventory(inventory);
  return inventory;
}

Result<SentSecrets> secretsOfTeam(Operation& operation, const TeamFiles& sent) {
  SentSecrets all = sent.secrets;
  std::optional<SecretValues> of_backups;
  for (auto& [process, values] : all) {
    const Manifest* manifest = operation.inventory().findService(process);
    if (manifest == nullptr || manifest->is_stand_in || manifest->team != operation.team)
      return fail(Code::kBadInput, "secrets were sent for {}, but no manifest",
                  printable(process.str()));
    std::erase_if(values,
                  [&](const auto& one) { return !manifest->secret_sources.contains(one.first); });
    if (!manifest->backup) continue;
    if (!of_backups) {
      CCTL_TRY(of_backups, loadBackupSecrets(operation));
    }
    values.insert(of_backups->begin(), of_backups->end());
  }
  return all;
}

Result<void> storeBackupSecrets(Operation& operation) {
  const Inventory& inventory = operation.inventory();
  if (inventory.teams.empty() || !inventory.backups) return {};
  Manifest any;
  any.backup.emplace().repository = *inventory.backups;
  SecretValues values;
  for (const auto& [name, source] : neededSecrets(inventory, any)) {
    CCTL_TRY(values[name], readSecret(operation, name, source));
  }
  if (values.empty()) return {};
  const std::vector<HostName> names = hostsOfMasters(operation);
  operation.fleet.begin(names, Need::kPlaced);
  HostErrors errors;
  const std::vector<HostConnection*> hosts = connectedOf(operation.fleet, names, errors);
  const protocol::SecretsPutRequest request{kOwnerOfBackupSecrets, digestOfBackups(inventory),
                                            values, operation.caller(0)};
  const auto replies =
      callEach(operation, hosts, [&](const HostConnection&) -> const auto& { return request; });
  for (size_t i = 0; i < hosts.size(); ++i)
    if (!replies[i]) errors.emplace(hosts[i]->name, replies[i].error());
  return errors.empty() ? Result<void>() : fail(describeHostErrors(errors));
}

}  // namespace cctl::ops
