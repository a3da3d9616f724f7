#include "ops/artifacts/stage.h"

#include <algorithm>
#include <map>
#include <mutex>
#include <optional>

#include "base/digest.h"
#include "base/text.h"
#include "model/config/master_service.h"
#include "model/place/placement.h"
#include "ops/artifacts/chain.h"
#include "ops/artifacts/chained_push.h"
#include "ops/artifacts/host_check.h"
#include "ops/artifacts/leader_copy.h"
#include "ops/artifacts/privilege.h"
#include "ops/artifacts/spare_specs.h"
#include "ops/artifacts/specs.h"
#include "ops/core/host_errors.h"
#include "ops/core/operation.h"
#include "protocol/staging.h"

namespace cctl::ops {
namespace {

std::string installedText(const ReleaseInfo& info, const PushOutcome& pushed) {
  if (pushed.passed > 0)
    return fmt::format("{} {} installed, {}{} passed on by another host", info.service,
                       info.version, pushed.sent > 0 ? humanSize(pushed.sent) + " sent and " : "",
                       humanSize(pushed.passed));
  std::string text =
      fmt::format("{} {} installed, {} sent", info.service, info.version, humanSize(pushed.sent));
  if (pushed.encoding == Encoding::kPatch) text += " as a patch";
  if (pushed.encoding == Encoding::kCompressed) text += " compressed";
  if (pushed.resumed > 0) text += fmt::format(", resumed after {}", humanSize(pushed.resumed));
  uint64_t size = 0;
  for (const FileEntry& file : info.files) size += file.size;
  if (pushed.encoding == Encoding::kRaw && pushed.sent + pushed.resumed < size)
    text += "; the host already had the rest";
  return text;
}

// A write to a shared file would damage every version and process that has it. A container writes
// to a layer of its own. A rootless shim shares no files anyway.
bool mayShareFiles(const Manifest& manifest, const std::vector<HostConnection*>& hosts) {
  std::set<std::string> root_aliases;
  for (const HostConnection* host : hosts)
    root_aliases.insert(host->hello.root_aliases.begin(), host->hello.root_aliases.end());
  return manifest.container || privilegeOf(manifest, root_aliases).empty();
}

protocol::OfferRequest offerOf(const Staging& staging, const std::vector<HostConnection*>& hosts) {
  const ReleaseInfo& info = staging.release.info;
  return {.service = info.service.str(),
          .version = info.version.str(),
          .digest = staging.release.isNone() ? "" : info.digest,
          .spec_digest = staging.spec.empty() ? "" : sha256Hex(staging.spec),
          .verify = !staging.verified,
          .needs_own_copy = !staging.only_stores && !mayShareFiles(staging.manifest, hosts)};
}

// The host check must know the programs of a release.
bool needsReleaseFiles(const Staging& staging, const protocol::OfferReply& reply) {
  if (!reply.has_release) return true;
  if (staging.only_stores || staging.release.on_hosts->knows_programs) return false;
  return !reply.has_spec || (staging.has_new_hosts && !staging.verified);
}

class Stager {
 public:
  struct Staged {
    PushOutcome pushed{};
    bool has_spec = false;
  };

  // `release` is that of `staging`, or its downloaded copy.
  Stager(Operation& operation, const Staging& staging, const ReleaseSource& release,
         const std::vector<HostConnection*>& hosts)
      : operation_(operation),
        staging_(staging),
        release_(release),
        info_(release.info),
        check_(info_, staging.manifest),
        pusher_(operation, release, hosts.size(), mayShareFiles(staging.manifest, hosts)),
        offer_(offerOf(staging, hosts)) {
    for (const std::string& text : staging.release.signatures)
      offer_.signatures.push_back(sha256Hex(text));
    offer_.fact_names = check_.factNames();
  }

  // Call it first. A master that is about to be replaced copies nothing.
  void spread(std::vector<HostConnection*> hosts) {
    if (staging_.verified || info_.service.str() == kMasterService) return;
    // The leader has nothing to copy yet, but a later process or standby may get it from this host.
    is_first_holder_ = hosts.size() == 1 && staging_.release.holder->host.empty();
    if (is_first_holder_) return;
    const bool shares = mayShareFiles(staging_.manifest, hosts);
    passAlongChains(hosts);
    std::erase_if(hosts, [&](const HostConnection* host) { return chained_.contains(host->name); });
    const auto held_by = [&](HostConnection& host) -> Result<ServiceName> {
      CCTL_TRY(const auto reply, offerAndCheck(host));
      return reply.has_release ? info_.service : ServiceName(reply.held_by);
    };
    const auto upload = [&](HostConnection& host) {
      return stageFiles(host, Relay::kLikely).transform([](const Staged& staged) {
        return staged.pushed;
      });
    };
    spread_ = spreadThroughLeader(operation_, staging_.release, hosts, {held_by, upload, shares});
  }

  Result<Staged> stageFiles(HostConnection& host) const {
    if (chained_.contains(host.name)) return chained_.at(host.name);
    if (!is_first_holder_ || !operation_.fleet.isWatched()) return stageFiles(host, Relay::kNo);
    return stageFiles(host, staging_.manifest.failover ? Relay::kLikely : Relay::kPossible);
  }

  Result<Staged> stageFiles(HostConnection& host, Relay relay,
                            const ChainedPush* chained = nullptr) const {
    if (operation_.cancel != nullptr && operation_.cancel->cancelled())
      return fail(Code::kCancelled, "interrupted");
    const auto reply = host.shim->call<protocol::OfferReply>(offer_, Deadline::in(kRequestTimeout),
                                                             operation_.cancel);
    if (!reply && !isUnknownRequest(host, reply.error())) return fail(reply.error());
    const protocol::OfferReply* offer = reply ? &*reply : nullptr;
    CCTL_TRY(const std::string warning, checkHost(host, offer));
    Staged staged;
    staged.has_spec = staging_.spec.empty() || (reply && reply->has_spec);
    if (!staging_.release.isNone() && !(reply && reply->has_release)) {
      CCTL_TRY(staged.pushed, pusher_.push(host, offer, relay, chained));
    }
    if (staged.pushed.installed) {
      if (!warning.empty()) operation_.warnOnce(host.name.str(), warning);
      operation_.events.step(host.name.str(), installedText(info_, staged.pushed));
    }
    if (!staged.pushed.installed && spread_.contains(host.name))
      staged.pushed = spread_.at(host.name);
    if (is_first_holder_ && operation_.fleet.isWatched())
      *staging_.release.holder = {
          host.name, info_.service,
          staged.pushed.installed ? staged.pushed.sent + staged.pushed.resumed : UINT64_MAX,
          staged.pushed.kept};
    if (!(reply && reply->has_signatures)) sendSignatures(host);
    return staged;
  }

  Result<void> sendSpec(HostConnection& host) const {
    const auto put = host.shim->call<protocol::Empty>(
        protocol::SpecPutRequest{offer_.service, offer_.spec_digest, staging_.spec},
        Deadline::in(kRequestTimeout), operation_.cancel);
    if (!put) return fail(put.error());
    return {};
  }

 private:
  Result<protocol::OfferReply> offerAndCheck(HostConnection& host) const {
    protocol::OfferRequest offer = offer_;
    offer.verify = false;
    CCTL_TRY(auto reply, host.shim->call<protocol::OfferReply>(offer, Deadline::in(kRequestTimeout),
                                                               operation_.cancel));
    CCTL_CHECK(checkHost(host, &reply));
    return reply;
  }

  void passAlongChains(const std::vector<HostConnection*>& hosts) {
    std::mutex mutex;
    const auto install = [&](HostConnection& host, Relay relay, const ChainedPush& chained) {
      const Result<Staged> staged = stageFiles(host, relay, &chained);
      const std::lock_guard lock(mutex);
      if (staged || !chained.operation.isCancelled()) chained_.insert_or_assign(host.name, staged);
      return staged.transform([](const Staged& one) { return one.pushed; });
    };
    spreadInChains(operation_, release_, *staging_.release.holder, pusher_, hosts,
                   {[&](HostConnection& host) { return offerAndCheck(host); }, install,
                    staging_.only_stores || staging_.manifest.failover});
  }

  Result<std::string> checkHost(HostConnection& host, const protocol::OfferReply* offer) const {
    if (staging_.only_stores) return std::string();
    if (offer != nullptr && offer->facts) return check_.judge(host, toProbedHost(*offer->facts));
    if (offer != nullptr && (staging_.verified || !staging_.has_new_hosts)) return std::string();
    CCTL_TRY(const auto probed, askFacts(host, check_.factNames(), operation_.cancel));
    return check_.judge(host, probed);
  }

  // They let a machine that fetches the release from this host verify its sign-off.
  void sendSignatures(HostConnection& host) const {
    if (staging_.release.signatures.empty()) return;
    const auto kept = host.shim->call<protocol::Empty>(
        protocol::SignaturesRequest{offer_.service, offer_.version, staging_.release.signatures},
        Deadline::in(kRequestTimeout), operation_.cancel);
    if (!kept)
      operation_.events.warning(
          host.name.str(), fmt::format("the signatures of {} {} were not kept: {}", info_.service,
                                       info_.version, kept.error().message));
  }

  Operation& operation_;
  const Staging& staging_;
  const ReleaseSource& release_;
  const ReleaseInfo& info_;
  HostCheck check_;
  Pusher pusher_;
  protocol::OfferRequest offer_;
  std::map<HostName, Result<Staged>> chained_;
  std::map<HostName, PushOutcome> spread_;
  bool is_first_holder_ = false;
};

template <typename T>
Result<void> requireEveryHost(const std::vector<HostConnection*>& hosts,
                              const std::vector<Result<T>>& results) {
  HostErrors errors;
  for (size_t i = 0; i < hosts.size(); ++i)
    if (!results[i]) errors.emplace(hosts[i]->name, results[i].error());
  if (errors.empty()) return {};
  if (codeOf(errors) == Code::kCancelled) return fail(Code::kCancelled, "interrupted");
  return fail(codeOf(errors), "nothing was started or stopped: could not copy the release to {}",
              hostErrorsText(errors));
}

// Returns how many of the hosts have it.
size_t stageOrWarn(Operation& operation, const Staging& staging, const std::vector<HostName>& names,
                   std::string_view purpose) {
  if (names.empty()) return 0;
  operation.fleet.begin(names, Need::kPlaced);
  HostErrors errors;
  const std::vector<HostConnection*> hosts = connectedOf(operation.fleet, names, errors);
  const auto results = stageOnEach(operation, staging, hosts);
  for (size_t i = 0; i < hosts.size(); ++i)
    if (!results[i]) errors.emplace(hosts[i]->name, results[i].error());
  const ReleaseInfo& info = staging.release.info;
  for (const auto& [name, error] : errors)
    if (error.code != Code::kCancelled)
      warnOfHost(
          operation, name, error,
          fmt::format("{}, so it did not get the copy of {} {} that {} need; see 'clusterctl "
                      "doctor --limit {}'",
                      withoutHost(name, error.message), info.service, info.version, purpose, name));
  return names.size() - errors.size();
}

}  // namespace

Result<std::optional<ReleaseSource>> downloadIfNeeded(Operation& operation, const Staging& staging,
                                                      const std::vector<HostConnection*>& hosts,
                                                      bool dry_run) {
  const ReleaseSource& listed = staging.release;
  if (!listed.on_hosts) return std::nullopt;
  protocol::OfferRequest offer = offerOf(staging, hosts);
  if (dry_run) offer.verify = false;
  const auto needs =
      forEachOf<bool>(operation.fleet, hosts, [&](HostConnection* host) -> Result<bool> {
        const auto reply = host->shim->call<protocol::OfferReply>(
            offer, Deadline::in(kRequestTimeout), operation.cancel);
        // The caller's own request reports a host that fails.
        return reply ? needsReleaseFiles(staging, *reply) : isUnknownRequest(*host, reply.error());
      });
  if (std::ranges::none_of(needs, [](const Result<bool>& one) { return one.value_or(false); }))
    return std::nullopt;
  operation.reached("download");
  CCTL_TRY(const ReleaseSource whole, listed.on_hosts->download(operation));
  const ReleaseInfo& info = listed.info;
  if (whole.info.digest != info.digest)
    return fail(
        Code::kRefused,
        "{0} {1} in the local store is not what was deployed; run 'clusterctl release rm {0} {1}'",
        whole.asStored().service, info.version);
  if (!dry_run) {
    operation.events.phase(fmt::format("pushing {} {}", info.service, info.version));
    operation.reached("push");
  }
  return std::optional(whole.forService(info.service));
}

std::vector<Result<PushOutcome>> stageOnEach(Operation& operation, const Staging& staging,
                                             const std::vector<HostConnection*>& hosts) {
  const auto download = downloadIfNeeded(operation, staging, hosts);
  if (!download) return {hosts.size(), Result<PushOutcome>(fail(download.error()))};
  const std::optional<ReleaseSource>& whole = *download;
  Stager stager(operation, staging, whole ? *whole : staging.release, hosts);
  stager.spread(hosts);
  return forEachOf<PushOutcome>(operation.fleet, hosts,
                                [&](HostConnection* host) -> Result<PushOutcome> {
                                  CCTL_TRY(const Stager::Staged staged, stager.stageFiles(*host));
                                  if (!staged.has_spec) CCTL_CHECK(stager.sendSpec(*host));
                                  return staged.pushed;
                                });
}

// No host gets the spec unless all have the release.
Result<void> stageRelease(Operation& operation, const Staging& staging,
                          const std::vector<HostConnection*>& hosts) {
  CCTL_TRY(const auto whole, downloadIfNeeded(operation, staging, hosts));
  Stager stager(operation, staging, whole ? *whole : staging.release, hosts);
  stager.spread(hosts);
  const auto staged = forEachOf<Stager::Staged>(
      operation.fleet, hosts, [&](HostConnection* host) { return stager.stageFiles(*host); });
  CCTL_CHECK(requireEveryHost(hosts, staged));
  operation.reached("push spec");
  std::vector<HostConnection*> lacking;
  for (size_t i = 0; i < hosts.size(); ++i)
    if (!staged[i]->has_spec) lacking.push_back(hosts[i]);
  return pushSpec(operation, staging.release.info.service, staging.spec, lacking);
}

void stageOnStandbys(Operation& operation, const Staging& staging,
                     const std::vector<HostConnection*>& placed,
                     const std::vector<HostName>& skipped) {
  std::vector<HostName> names;
  if (staging.manifest.failover) names = eligibleHosts(operation.inventory(), staging.manifest);
  std::set<HostName> no_spares(skipped.begin(), skipped.end());
  for (const HostConnection* host : placed) no_spares.insert(host->name);
  std::erase_if(names, [&](const HostName& name) {
    return no_spares.contains(name) || operation.inventory().findHost(name) == nullptr;
  });
  if (!names.empty())
    operation.events.phase(fmt::format("pushing {} {} to {}, for future failovers",
                                       staging.release.info.service, staging.release.info.version,
                                       counted(names.size(), "spare host")));
  if (stageOrWarn(operation, staging, names, "future failovers") > 0 || !placed.empty()) return;
  const std::string spec =
      hiddenVariablesIn(operation.inventory(), staging.manifest).empty() ? staging.spec : "";
  const Staging stored{.release = staging.release,
                       .manifest = staging.manifest,
                       .spec = spec,
                       .verified = staging.verified,
                       .only_stores = true};
  stageOrWarn(operation, stored, operation.inventory().registry_hosts, "the skipped hosts");
}

Result<void> checkHostsFit(Operation& operation, const ReleaseInfo& info, const Manifest& manifest,
                           const std::vector<HostConnection*>& hosts) {
  const HostCheck check(info, manifest);
  return requireEveryHost(
      hosts, doForEach(operation.fleet, hosts, [&](HostConnection* host) -> Result<void> {
        CCTL_TRY(const auto probed, askFacts(*host, check.factNames(), operation.cancel));
        CCTL_TRY(const std::string warning, check.judge(*host, probed));
        if (!warning.empty()) operation.warnOnce(host->name.str(), warning);
        return {};
      }));
}

}  // namespace cctl::ops
