#include "ops/effects/name_push.h"

#include <algorithm>
#include <mutex>

#include "ops/core/probe.h"
#include "ops/effects/encoded_endpoints.h"
#include "ops/state/read_sets.h"
#include "registry/membership.h"
#include "registry/register_snapshot.h"

namespace cctl::ops {
namespace {

using NamedServices = std::vector<protocol::NamedService>;
using NamedRevisions = std::map<std::string, uint64_t>;

// The most bytes of endpoints in one request. A frame has room for 4 MiB, so a service with more is
// sent alone.
constexpr size_t kNamesAtOnce = 1U << 20;

// Sends at least one request: its reply tells whether the host could write its files.
Result<protocol::Empty> sendNames(HostConnection& host, const NamedServices& services) {
  std::vector<protocol::NamesPushRequest> requests(1);
  size_t size = 0;
  for (const protocol::NamedService& one : services) {
    if (size > 0 && size + one.endpoints.text.size() > kNamesAtOnce) {
      requests.emplace_back();
      size = 0;
    }
    size += one.endpoints.text.size();
    requests.back().services.push_back(one);
  }
  Result<protocol::Empty> first_error;
  for (const protocol::NamesPushRequest& request : requests)
    if (auto sent = host.shim->call<protocol::Empty>(request, Deadline::in(kRequestTimeout));
        first_error)
      first_error = std::move(sent);
  return first_error;
}

// The revisions that the host has, as far as they were pushed to this shim and their files are
// untouched.
Result<NamedRevisions> intactRevisionsOn(HostConnection& host) {
  CCTL_TRY(const auto has,
           host.shim->call<protocol::NamesReply>(protocol::NamesRequest{"", true, true},
                                                 Deadline::in(kRequestTimeout)));
  NamedRevisions revisions;
  for (const protocol::NamedService& one : has.services) revisions[one.service] = one.revision;
  return revisions;
}

Result<protocol::Empty> sendMissing(
    HostConnection& host, const NamedServices& all,
    const std::function<void(const NamedRevisions&, bool)>& on_answer) {
  CCTL_TRY(NamedRevisions revisions, intactRevisionsOn(host));
  NamedServices missing;
  for (const protocol::NamedService& one : all)
    if (revisions[one.service] < one.revision) missing.push_back(one);
  on_answer(revisions, !missing.empty());
  return sendNames(host, missing);
}

Result<protocol::Empty> sendPatch(HostConnection& host, const protocol::NamesPatchRequest& patch,
                                  const NamedServices& whole) {
  if (!patch.services.empty()) {
    const auto reply =
        host.shim->call<protocol::NamesPatchReply>(patch, Deadline::in(kRequestTimeout));
    if (reply && reply->mismatched.empty()) return {};
    if (!reply && reply.error().code == Code::kUnreachable) return fail(reply.error());
  }
  return sendNames(host, whole);
}

// Fails if a host has newer endpoints than the registry, which happens after a restore. Hosts
// ignore revisions below their own, so a change would reach no client. Revisions of an earlier
// incarnation of the registry do no harm, because every new one is higher.
Result<void> refuseRestoredRegistry(registry::Registers& registers, const NamedServices& stored,
                                    const NamedRevisions& on_hosts) {
  NamedRevisions known;
  uint64_t incarnation = 0;
  for (const protocol::NamedService& one : stored) {
    known[one.service] = one.revision;
    incarnation = std::max(incarnation, registry::incarnationOf(one.revision));
  }
  for (const auto& [service, revision] : on_hosts) {
    if (stored.empty() || revision <= known[service] ||
        registry::incarnationOf(revision) < incarnation)
      continue;
    // Another command may have written since `stored` was read.
    CCTL_TRY(const ServiceEndpoints now, readEndpoints(registers, ServiceName(service)));
    if (revision > now.revision)
      return fail(
          Code::kRefused,
          "the registry is older than the hosts: it has the endpoints of {} at revision {}, "
          "and a host has revision {}. If it was restored from a backup, run 'clusterctl "
          "registry recover' and then 'clusterctl sync'",
          service, now.revision, revision);
  }
  return {};
}

HostErrors sendToEach(Operation& operation, const std::vector<HostName>& hosts,
                      const std::function<Result<protocol::Empty>(HostConnection&)>& send) {
  HostErrors errors;
  const std::vector<HostConnection*> connected = connectedOf(operation.fleet, hosts, errors);
  const auto replies =
      forEachOf<protocol::Empty>(operation.fleet, connected, [&](const HostConnection* one) {
        return atHost<protocol::Empty>(operation.fleet, one->name, send);
      });
  for (size_t i = 0; i < replies.size(); ++i)
    if (!replies[i]) errors.emplace(connected[i]->name, replies[i].error());
  return errors;
}

}  // namespace

Result<HostErrors> pushNames(Operation& operation, const ServiceName& service,
                             const std::vector<HostName>& hosts, const EndpointChange* change) {
  CCTL_TRY(const ServiceEndpoints endpoints,
           change != nullptr ? change->after : readEndpoints(operation.registers, service));
  const EncodedEndpoints list(service, endpoints);
  const NamedServices whole{list.whole()};
  protocol::NamesPatchRequest request;
  std::string patch = change != nullptr ? list.patchFrom({service, change->before}) : "";
  if (list.isWorthPatching(patch.size())) request.services = {list.patched({std::move(patch)})};
  return sendToEach(operation, hosts,
                    [&](HostConnection& host) { return sendPatch(host, request, whole); });
}

Result<void> checkRegistryIsCurrent(Operation& operation, const Snapshot& snapshot,
                                    const HostName& witness) {
  const auto host = operation.fleet.await(witness);
  NamedRevisions has =
      host ? intactRevisionsOn(**host).value_or(NamedRevisions()) : NamedRevisions();
  const std::string& service = snapshot.service.str();
  return refuseRestoredRegistry(operation.registers, {{service, snapshot.endpoints_revision, {}}},
                                {{service, has[service]}});
}

Result<HostErrors> pushMissingNames(Operation& operation, const std::vector<HostName>& hosts) {
  CCTL_TRY(auto snapshot, registry::RegisterSnapshot::take(
                              operation.registers, allEndpointRegisters(operation.inventory())));
  HostErrors errors;
  CCTL_CHECK(pushMissingNames(operation, hosts, snapshot, errors));
  return errors;
}

Result<bool> pushMissingNames(Operation& operation, const std::vector<HostName>& hosts,
                              registry::Registers& snapshot, HostErrors& errors) {
  CCTL_TRY(const auto all, readAllEndpoints(snapshot));
  NamedServices services;
  for (const auto& [service, endpoints] : all)
    services.push_back(EncodedEndpoints(service, endpoints).whole());
  std::mutex mutex;
  NamedRevisions highest;
  bool any_lacked = false;
  const auto note = [&](const NamedRevisions& revisions, bool lacks) {
    const std::lock_guard lock(mutex);
    any_lacked |= lacks;
    for (const auto& [service, revision] : revisions)
      highest[service] = std::max(highest[service], revision);
  };
  errors = sendToEach(operation, hosts,
                      [&](HostConnection& host) { return sendMissing(host, services, note); });
  CCTL_CHECK(refuseRestoredRegistry(operation.registers, services, highest));
  return any_lacked;
}

}  // namespace cctl::ops
