#include "cli/remote/remote_deploy.h"

#include <nlohmann/json.hpp>

#include "base/file.h"
#include "base/text.h"
#include "cli/commands/release_image.h"
#include "cli/exit_codes.h"
#include "cli/format/report.h"
#include "cli/remote/job_checkout.h"
#include "cli/remote/remote_run.h"
#include "cli/remote/team_client.h"
#include "cli/remote/token_session.h"
#include "cli/remote/upload_source.h"
#include "ops/artifacts/release_source.h"
#include "ops/artifacts/throttle.h"
#include "ops/checkout/git.h"
#include "ops/checkout/job_settings.h"
#include "release/automatic_builds.h"
#include "release/store_users.h"
#include "release/upload_format.h"
#include "serve/api/broadcast.h"

namespace cctl::cli {
namespace {

// Shows the progress, and obeys --bwlimit.
http::BodyReader meteredUpload(Context& context, release::UploadBytes content, uint64_t size) {
  return [&context, content = std::move(content), size,
          sent = uint64_t{0}]() mutable -> Result<std::string> {
    CCTL_TRY(std::string part, content());
    if (!serve::pauseFor(ops::uploadThrottle().reserve(part.size(), SystemClock().steady()),
                         context.cancel()))
      return fail(Code::kCancelled, "interrupted");
    context.progress().onTransfer("", sent += part.size(), size);
    return part;
  };
}

Result<Json> putUpload(Context& context, MasterClient& masters, const UploadSource& source) {
  const release::UploadHeader& header = source.header;
  CCTL_TRY(const ReleaseInfo info, release::withoutKnownFiles(header.release, header.known_files));
  CCTL_TRY(const uint64_t size, release::uploadSize(info));
  CCTL_TRY(const std::string directory, header.files_follow ? source.provide(info.files) : "");
  CCTL_TRY(const std::string of_team, teamFilesForUpload(context));
  const auto make = [&](bool /*again*/) {
    http::ClientRequest request{
        "PUT",
        fmt::format("services/{}/releases/{}", info.service, percentEncoded(info.version.str())),
        {},
        of_team + release::encodeUploadHeader(header)};
    if (!header.files_follow) return request;
    context.progress().phase(fmt::format("uploading {} {}: {}, {}", info.service, info.version,
                                         counted(info.files.size(), "file"), humanSize(size)));
    request.rest = meteredUpload(context, release::uploadContent(directory, info), size);
    request.rest_size = size;
    return request;
  };
  return masters.send({.make = make, .cancel = &context.cancel(), .is_stream = true});
}

// The header goes alone first, so that a refused or repeated upload sends no files.
Result<void> uploadRelease(Context& context, MasterClient& masters, UploadSource& source) {
  release::UploadHeader& header = source.header;
  CCTL_TRY(const Json offer, putUpload(context, masters, source));
  if (offer.at("stored").get<bool>()) return {};
  header.files_follow = true;
  header.known_files = offer.value("known_files", "");
  Result<Json> end = putUpload(context, masters, source);
  // The master's copy may be damaged or gone, or another master may have answered.
  if (!end && end.error().code == Code::kBadInput && !header.known_files.empty()) {
    context.progress().warning("", end.error().message + "; uploading all files");
    header.known_files.clear();
    end = putUpload(context, masters, source);
  }
  if (!end) return fail(end.error());
  if (end->at("stored").get<bool>()) return {};
  const ReleaseInfo& info = header.release;
  return fail(Code::kError, "the master did not store {} {}", info.service, info.version);
}

Result<Json> releasesInCluster(Context& context, MasterClient& masters, const ServiceName& name) {
  http::ClientRequest request{"GET", fmt::format("services/{}/releases", name)};
  return masters.send({[&](bool /*again*/) { return request; }, &context.cancel()});
}

// The master has pruned the hosts, so the cluster uses what they still have.
Result<void> trimOwnStore(Context& context, MasterClient& masters, const Inventory& inventory,
                          const ServiceName& application) {
  std::set<std::string> used;
  for (const ServiceName& process : inventory.processesOf(application)) {
    CCTL_TRY(const Json known, releasesInCluster(context, masters, process));
    for (const Json& one : known.at("releases"))
      if (one.value("hosts", 0) > 0 || one.value("good", false) || one.value("current", false))
        used.insert(one.value("version", ""));
  }
  return release::trimStore(release::ReleaseStore(inventory.releases), inventory.cluster,
                            application, used, inventory.keep_releases);
}

// Deploys a version of the local store, and does for that store what a deploy over SSH does.
Result<int> deployStored(Context& context, Remote& remote, const Inventory& inventory,
                         const ReleaseInfo& info) {
  // The master may serve another cluster than the inventory's.
  const Result<TokenSession> session = tokenSession(context);
  if (!session) return changeThroughMaster(context, remote);
  std::ignore = release::recordStoreUses(inventory.releases, session->cluster, info.service,
                                         {info.version.str()}, release::EarlierUses::kKeep);
  Result<int> code = changeThroughMaster(context, remote);
  if (code != kExitOk || inventory.keep_releases == 0 || session->cluster != inventory.cluster)
    return code;
  if (const auto trimmed = trimOwnStore(context, remote.masters, inventory, info.service); !trimmed)
    context.progress().warning(info.service.str(),
                               "its old builds were not pruned: " + trimmed.error().message);
  return code;
}

}  // namespace

Result<std::string> digestInCluster(Context& context, MasterClient& masters,
                                    const ServiceName& name, const Version& version) {
  const Result<Json> known = releasesInCluster(context, masters, name);
  // A master learns of a team's service only by its first deploy.
  if (!known && known.error().code == Code::kNotFound && hasTeamToken(context).value_or(false))
    return "";
  if (!known) return fail(known.error());
  for (const Json& one : known->at("releases"))
    if (one.at("version") == version.str() && one.at("digest").is_string())
      return one.at("digest").get<std::string>();
  return "";
}

std::optional<ops::GitCommit> runningCommitInCluster(Context& context, MasterClient& masters,
                                                     const ServiceName& name) {
  if (const Result<Json> known = releasesInCluster(context, masters, name))
    for (const Json& one : known->at("releases"))
      if (one.value("current", false)) return ops::commitFromJson(one.value("commit", Json()));
  return std::nullopt;
}

Result<void> addJobSettings(Context& context, Remote& remote, const ServiceName& name) {
  const Result<const Inventory*> loaded = context.inventory();
  if (!loaded && exists(context.globals().inventory + "/cluster.yaml") &&
      hasTeamToken(context).value_or(false))
    return fail(loaded.error());
  const Inventory* inventory = loaded.value_or(nullptr);
  if (inventory != nullptr && !inventory->team.empty()) {
    CCTL_TRY(const bool is_of_team, hasTeamToken(context));
    if (is_of_team) return addTeamFiles(context, remote, name);
    return fail(Code::kUsage,
                "{} is a team's inventory, but the token is not a team's; an operator creates one "
                "with 'clusterctl token add NAME --team {} --role deploy'",
                context.globals().inventory, inventory->team);
  }
  if (inventory == nullptr || !inventory->hasService(name)) return {};
  const Result<TokenSession> session = tokenSession(context);
  if (!session && session.error().code == Code::kUnreachable) return fail(session.error());
  // After another error, the master refuses a deploy that needs the settings.
  if (!session || !session->settings) return {};
  ops::JobSettings settings = ops::jobSettingsOf(*inventory, inventory->applicationOf(name));
  if (const auto commit = ops::gitCommitOf(*inventory, &context.cancel()))
    settings.commit = *commit;
  CCTL_TRY(remote.call.settings, ops::encodeJobSettings(settings));
  return {};
}

Result<int> deployThroughMaster(Context& context, Remote& remote, SourceOptions from,
                                bool* has_lost_upload, const ops::ProcfileUse& procfile) {
  const std::vector<std::string>& operands = remote.call.operands;
  const bool has_source = from.isGiven();
  if (operands.size() < 2 && has_source)
    return fail(Code::kUsage, "{} needs a VERSION", from.image.empty() ? "--from" : "--image");
  const Result<const Inventory*> loaded = context.inventory();
  if (loaded)
    remote.call.checkout =
        describeJobCheckout(**loaded, ServiceName(operands[0]), std::nullopt, procfile);
  if (operands.size() < 2) return changeThroughMaster(context, remote);
  CCTL_TRY(const Inventory* inventory, loaded);
  const ServiceName name = inventory->applicationOf(ServiceName(operands[0]));
  const Version version(operands[1]);
  const release::ReleaseStore store(inventory->releases);
  const bool is_stored = exists(store.filesDirectory(name, version));
  // A master never fetches an image.
  if (const std::string tag = imageOfManifest(*inventory, name, version);
      !tag.empty() && !has_source && !is_stored &&
      digestInCluster(context, remote.masters, name, version).value_or("").empty())
    from.image = tag;
  if (is_stored) {
    CCTL_CHECK(ops::checkLocalCopy(*inventory, name, version));
    if (from.isGiven()) CCTL_CHECK(addRelease(context, store, name, version, from, false));
  } else if (!from.isGiven()) {
    return changeThroughMaster(context, remote);
  }
  CCTL_TRY(UploadSource source, is_stored ? uploadFromStore(store, name, version)
                                          : uploadFromSource(context, store, name, version, from));
  const release::UploadHeader& header = source.header;
  remote.call.checkout =
      describeJobCheckout(*inventory, ServiceName(operands[0]), source.commit, procfile);

  // A token that may not upload may still deploy the same release if the cluster has it.
  const auto is_unneeded = [&](const Error& error) {
    return error.code == Code::kRefused && !has_source &&
           digestInCluster(context, remote.masters, name, version) == header.release.digest;
  };
  if (remote.call.dry_run) {
    Result<int> code = readThroughMaster(context, remote, release::encodeUploadHeader(header));
    if (code || !is_unneeded(code.error())) return code;
  } else if (const auto uploaded = uploadRelease(context, remote.masters, source);
             !uploaded && !is_unneeded(uploaded.error())) {
    if (has_lost_upload != nullptr)
      *has_lost_upload = header.files_follow && uploaded.error().code != Code::kNoSpace;
    return fail(uploaded.error());
  }
  if (!remote.call.dry_run) CCTL_CHECK(store.finalize(name, version));
  if (is_stored && !remote.call.dry_run && !inventory->cluster.empty())
    return deployStored(context, remote, *inventory, header.release);
  return changeThroughMaster(context, remote);
}

Result<int> pushThroughMaster(Context& context, Remote& remote) {
  if (!remote.call.limit.empty()) return fail(Code::kUsage, "'release push --limit' needs SSH");
  context.doWithoutInventory();
  CCTL_TRY(const Inventory* inventory, context.inventory());
  CCTL_TRY(const ServiceName service, asUsage(parseServiceName(remote.call.operands.at(0))));
  CCTL_TRY(const Version version, asUsage(parseVersion(remote.call.operands.at(1))));
  const ServiceName name = inventory->applicationOf(service);
  const release::ReleaseStore store(inventory->releases);
  CCTL_CHECK(ops::checkLocalCopy(*inventory, name, version));
  CCTL_TRY(UploadSource source, uploadFromStore(store, name, version));
  const release::UploadHeader& header = source.header;
  if (!remote.call.dry_run) {
    CCTL_CHECK(uploadRelease(context, remote.masters, source));
    CCTL_CHECK(store.finalize(name, version));
  }
  context.printEither({{"format", 1},
                       {"dry_run", remote.call.dry_run},
                       {"service", name.str()},
                       {"version", version.str()},
                       {"digest", header.release.digest},
                       {"hosts", Json::array()}},
                      fmt::format("{} {}: {} to the master with {}\n", name, version,
                                  remote.call.dry_run ? "would be sent" : "sent",
                                  counted(header.signatures.size(), "signature")));
  return kExitOk;
}

}  // namespace cctl::cli
