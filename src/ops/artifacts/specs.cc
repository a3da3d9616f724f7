#include "ops/artifacts/specs.h"

#include <algorithm>
#include <set>

#include "base/digest.h"
#include "base/temp_dir.h"
#include "base/text.h"
#include "model/core/image_layout.h"
#include "model/core/release_tree.h"
#include "ops/artifacts/download.h"
#include "ops/artifacts/push.h"

namespace cctl::ops {
namespace {

// Calls ask(host) for one host after the other until one has it. Missing it is no error, another
// failure is a warning: the next may do.
template <typename T>
Result<T> fromAny(Operation& operation, const std::vector<HostName>& hosts, std::string_view what,
                  const std::function<Result<T>(HostConnection&)>& ask) {
  size_t reached = 0;
  std::optional<Error> unanswered;
  for (const HostName& name : hosts) {
    auto host = operation.fleet.await(name);
    if (!host && host.error().code == Code::kCancelled) return fail(host.error());
    if (!host) continue;
    ++reached;
    auto got = ask(**host);
    if (got) return got;
    if (got.error().code == Code::kCancelled) return fail(got.error());
    if (got.error().code == Code::kUnreachable || got.error().code == Code::kTimeout)
      unanswered = got.error();
    if (got.error().code != Code::kNotFound)
      operation.events.warning(name.str(), fmt::format("{}: {}", what, got.error().message));
  }
  if (unanswered) return fail(unanswered->context(what));
  return fail(Code::kNotFound, "{} is on none of the {} that can be reached", what,
              counted(reached, "host"));
}

// Before anything is written where the list says: it must be the one whose digest the registry
// has, and stay inside its directory.
Result<void> checkList(const std::vector<protocol::ReleaseFile>& files, const std::string& digest) {
  const std::vector<FileEntry> entries = fileEntriesOf(files);
  CCTL_CHECK(checkReleaseTree(entries));
  if (releaseDigest(entries) == digest) return {};
  return fail(Code::kRefused, "has other content under this version than the registry says");
}

// True when it has been fetched.
// Returns the private paths of the release.
Result<std::vector<std::string>> fetchAll(Operation& operation, HostConnection& session,
                                          const ServiceName& service, const Version& version,
                                          const std::string& digest, const std::string& directory) {
  CCTL_TRY(HostConnection * host, operation.fleet.bulk(session));
  CCTL_TRY(auto contents, showRelease(*host, service, version, operation.cancel));
  CCTL_CHECK(checkList(contents.files, digest));
  CCTL_CHECK(downloadWholeRelease(operation, *host,
                                  {service, version, std::move(contents.files), directory}));
  return std::move(contents.private_paths);
}

}  // namespace

Result<void> pushSpec(Operation& operation, const ServiceName& service, const std::string& text,
                      const std::vector<HostConnection*>& hosts) {
  const protocol::SpecPutRequest request{service.str(), sha256Hex(text), text};
  const auto replies = callEach(
      operation, hosts, [&](const HostConnection&) -> const auto& { return request; },
      operation.cancel);
  HostErrors errors;
  for (size_t i = 0; i < hosts.size(); ++i)
    if (!replies[i]) errors.emplace(hosts[i]->name, replies[i].error());
  if (errors.empty()) return {};
  const bool lacks_room = std::ranges::all_of(
      errors, [](const auto& one) { return one.second.code == Code::kNoSpace; });
  return fail(codeOf(countAsAway(errors)),
              "nothing was started or stopped: could not store the spec of {} on {}{}", service,
              hostErrorsText(errors), lacks_room ? kAdviceOnFullHost : "");
}

std::vector<HostName> hostsToAsk(const Inventory& inventory, const Desired& desired) {
  std::vector<HostName> hosts;
  const auto add = [&](const HostName& host) {
    if (inventory.findHost(host) && std::find(hosts.begin(), hosts.end(), host) == hosts.end())
      hosts.push_back(host);
  };
  for (const auto& [index, host] : desired.placement) add(HostName(host));
  for (const HostName& host : allHosts(inventory)) add(host);
  return hosts;
}

Result<Spec> fetchSpec(Operation& operation, const ServiceName& service, const std::string& digest,
                       const std::vector<HostName>& hosts) {
  const auto ask = [&](HostConnection& host) -> Result<protocol::SpecText> {
    CCTL_TRY(auto text,
             host.shim->call<protocol::SpecText>(protocol::SpecGetRequest{service.str(), digest},
                                                 Deadline::in(kRequestTimeout), operation.cancel));
    if (sha256Hex(text.text) != digest) return fail(Code::kCorrupt, "is not what its name says");
    return text;
  };
  CCTL_TRY(const auto text,
           fromAny<protocol::SpecText>(
               operation, hosts, fmt::format("spec {} of {}", digest.substr(0, 12), service), ask));
  return parseSpec(text.text);
}

Result<std::optional<Spec>> fetchSpecIfEdited(Operation& operation, const ServiceName& service,
                                              const Version& version, const std::string& digest) {
  const Inventory& inventory = operation.inventory();
  const Manifest* today = inventory.findService(service);
  if (today != nullptr && specDigest(inventory, *today, version) == digest) return std::nullopt;
  if (today != nullptr)
    if (auto older = specWithOldDefaults(inventory, *today, version, digest)) return older;
  // The placement only orders the hosts, so a master without a quorum can do without it.
  const Desired desired = readDesired(operation.registers, service).value_or(Desired());
  return fetchSpec(operation, service, digest, hostsToAsk(inventory, desired));
}

std::vector<FileEntry> fileEntriesOf(const std::vector<protocol::ReleaseFile>& files) {
  std::vector<FileEntry> entries;
  for (const protocol::ReleaseFile& file : files)
    entries.push_back({file.path, file.executable ? kReleaseProgramMode : kReleaseFileMode,
                       file.size, file.sha256, file.link});
  return entries;
}

Inventory withSpec(const Inventory& inventory, Spec spec) {
  Inventory then = inventory;
  for (auto& [name, text] : spec.templates) then.templates[name] = std::move(text);
  const ServiceName service = spec.manifest.service;
  then.services[service] = std::move(spec.manifest);
  return then;
}

Result<ReleaseInfo> fetchRelease(Operation& operation, const release::ReleaseStore& store,
                                 const ServiceName& service, const Version& version,
                                 const std::string& digest, const std::vector<HostName>& hosts,
                                 const ServiceName& stored_as) {
  CCTL_TRY(const TempDir temporary, TempDir::create("clusterctl-fetch"));
  const std::string directory = temporary.path() + "/release";
  operation.events.phase(fmt::format("fetching {} {} from a host that has it", service, version));
  CCTL_TRY(const auto private_paths,
           fromAny<std::vector<std::string>>(
               operation, hosts, fmt::format("{} {}", service, version), [&](HostConnection& host) {
                 return fetchAll(operation, host, service, version, digest, directory);
               }));
  const auto mark = [&](release::SourceTree& tree) {
    tree.private_paths = private_paths;
    return Result<void>();
  };
  CCTL_TRY(release::AddOutcome added,
           store.add(stored_as.empty() ? service : stored_as, version, directory,
                     {.added = SystemClock().wall(), .cancel = operation.cancel, .check = mark}));
  if (added.release.digest != digest)
    return fail(Code::kCorrupt,
                "{} {} was fetched, and is not what was deployed: remove it from {}", service,
                version, store.directory());
  return std::move(added.release);
}

Result<HostFileList> fetchFileList(Operation& operation, const protocol::OfferRequest& offer,
                                   const std::vector<HostName>& hosts,
                                   const std::string& directory) {
  const ServiceName service(offer.service);
  const Version version(offer.version);
  const auto ask = [&](HostConnection& session) -> Result<HostFileList> {
    const auto reply = session.shim->call<protocol::OfferReply>(
        offer, Deadline::in(kRequestTimeout), operation.cancel);
    if (!reply && !isUnknownRequest(session, reply.error())) return fail(reply.error());
    if (!reply || !reply->has_release) return fail(Code::kNotFound, "it has no intact copy");
    CCTL_TRY(HostConnection * host, operation.fleet.bulk(session));
    CCTL_TRY(auto contents, showRelease(*host, service, version, operation.cancel));
    CCTL_CHECK(checkList(contents.files, offer.digest));
    std::vector<FileEntry> entries = fileEntriesOf(contents.files);
    if (const ImageArchitecture* image = imageArchitectureOf(entries)) {
      std::erase_if(contents.files, [&](const protocol::ReleaseFile& file) {
        return file.path != image->config && file.path != kImageTable;
      });
      CCTL_CHECK(downloadEachFile(operation, *host, {service, version, contents.files, directory}));
    }
    return HostFileList{std::move(entries), std::move(contents.programs),
                        std::move(contents.private_paths)};
  };
  return fromAny<HostFileList>(operation, hosts, fmt::format("{} {}", service, version), ask);
}

}  // namespace cctl::ops
