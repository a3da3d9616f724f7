#include "ops/state/records.h"

#include <algorithm>
#include <set>

#include "ops/state/cluster_release.h"
#include "ops/state/packed_value.h"
#include "ops/state/record_codec.h"
#include "registry/register_snapshot.h"

namespace cctl::ops {

CCTL_DESCRIBE(HostMark) {
  v("drained", m.drained), v("by", m.by), v("at", m.at), v("stopped", m.stopped);
  v.added("draining", m.draining), v.maybe("moved", m.moved);
}

namespace {

struct ReleaseRecord {
  std::string digest{};
};
CCTL_DESCRIBE(ReleaseRecord) { v("digest", m.digest); }

struct RetiredRecord {
  std::string sending{};
  bool left_inventory = false;
};
CCTL_DESCRIBE(RetiredRecord) {
  v.maybe("sending", m.sending), v.maybe("left_inventory", m.left_inventory);
}

std::string desiredKey(const ServiceName& service) { return "desired/" + service.str(); }
std::string hostKey(const HostName& host) { return "host/" + host.str(); }
std::string retiredKey(const ServiceName& service) { return "retired/" + service.str(); }
std::string endpointsKey(const ServiceName& service) { return "endpoints/" + service.str(); }

Result<ServiceEndpoints> decodeEndpoints(const protocol::RegisterValue& value) {
  if (value.value.isNull()) return ServiceEndpoints{value.revision, {}};
  Json json{{"revision", value.revision}};
  CCTL_TRY(json["endpoints"], parseJson(value.value.text));
  return parseServiceEndpoints(json);
}

JsonText encodeEndpoints(std::vector<Endpoint> endpoints) {
  std::sort(endpoints.begin(), endpoints.end(),
            [](const Endpoint& a, const Endpoint& b) { return a.instance < b.instance; });
  Json json = Json::array();
  for (const Endpoint& endpoint : endpoints) json.push_back(toJson(endpoint));
  return {dumpJson(json)};
}

// The value that replaces `stored`.
Result<JsonText> changeEndpoints(const protocol::RegisterValue& stored,
                                 const std::function<void(std::vector<Endpoint>&)>& change) {
  CCTL_TRY(ServiceEndpoints current, decodeEndpoints(stored));
  change(current.endpoints);
  return encodeEndpoints(std::move(current.endpoints));
}

Result<std::string> releaseDigestIn(const protocol::RegisterValue& value) {
  return readRecord<ReleaseRecord>(value.value, "release").transform([](ReleaseRecord record) {
    return std::move(record.digest);
  });
}

// What release/S/V is to be for this content.
Result<JsonText> agreedRelease(const protocol::RegisterValue& value, const ServiceName& service,
                               const Version& version, const std::string& digest) {
  if (value.value.isNull()) return writeRecord(ReleaseRecord{digest});
  CCTL_TRY(const std::string first, releaseDigestIn(value));
  if (first == digest) return value.value;
  return fail(Code::kRefused,
              "{} {} was first deployed with other content than this release (registry: sha256 {}, "
              "here: sha256 {}); a version never changes: add it under a new version",
              service, version, first, digest);
}

}  // namespace

void recordGood(Desired& desired, GoodSpec good) {
  std::erase_if(desired.good, [&](const GoodSpec& one) { return one.spec == good.spec; });
  desired.last_good = good.version;
  desired.good.insert(desired.good.begin(), std::move(good));
  if (desired.good.size() <= kMostGood) return;
  // A rollback needs the latest specs, and changes of settings must not crowd out earlier versions.
  // So of the older half, the oldest spec goes whose version has a newer one, or else the oldest.
  constexpr size_t kLatest = kMostGood / 2;
  const auto hasNewer = [&](size_t at) {
    return std::any_of(
        desired.good.begin(), desired.good.begin() + static_cast<ptrdiff_t>(at),
        [&](const GoodSpec& one) { return one.version == desired.good[at].version; });
  };
  size_t dropped = desired.good.size() - 1;
  const auto is_target = [&](size_t at) {  // of the next rollback
    return desired.changes.last && desired.changes.last->replaced == desired.good[at].spec;
  };
  while (dropped >= kLatest && (!hasNewer(dropped) || is_target(dropped))) --dropped;
  if (dropped < kLatest) dropped = desired.good.size() - 1;
  if (is_target(dropped)) --dropped;
  desired.good.erase(desired.good.begin() + static_cast<ptrdiff_t>(dropped));
}

Result<Desired> readDesired(registry::Registers& registers, const ServiceName& service) {
  return registers.read(desiredKey(service)).and_then(unpackValue).and_then(decodeDesired);
}

Result<Desired> updateDesired(registry::Registers& registers, const ServiceName& service,
                              const std::function<void(Desired&)>& change) {
  const auto next = [&](const protocol::RegisterValue& value) -> Result<JsonText> {
    CCTL_TRY(Desired desired, decodeDesired(value));
    change(desired);
    return encodeDesired(desired);
  };
  return updatePacked(registers, desiredKey(service), next).and_then(decodeDesired);
}

namespace {

Result<std::set<ServiceName>> namesBelow(registry::Registers& registers,
                                         const std::string& prefix) {
  CCTL_TRY(const std::vector<std::string> keys, registers.list(prefix));
  std::set<ServiceName> names;
  for (const std::string& key : keys) names.insert(ServiceName(key.substr(prefix.size())));
  return names;
}

}  // namespace

std::string Desired::unfinished() const {
  return rolling_to.empty() ? "" : fmt::format("{} by {}", rolling_to, rolling_by);
}

Result<std::map<ServiceName, Desired>> readAllDesired(registry::Registers& registers) {
  return rereadAllDesired(registers, {});
}

Result<std::map<ServiceName, Desired>> rereadAllDesired(
    registry::Registers& registers, const std::map<ServiceName, Desired>& known) {
  CCTL_TRY(auto batch, registry::RegisterSnapshot::take(registers, {.prefixes = {desiredKey({})}}));
  CCTL_TRY(const auto names, namesBelow(batch, desiredKey({})));
  std::map<ServiceName, Desired> all;
  for (const ServiceName& service : names) {
    if (desiredKey(service) == kClusterReleaseKey) {
      CCTL_CHECK(readClusterRelease(batch).and_then(checkNotNewer));
      continue;
    }
    CCTL_TRY(protocol::RegisterValue value, batch.read(desiredKey(service)));
    if (const auto old = known.find(service);
        old != known.end() && old->second.revision == value.revision) {
      all.insert(*old);
      continue;
    }
    CCTL_TRY(all[service], unpackValue(std::move(value)).and_then(decodeDesired));
  }
  std::erase_if(all, [](const auto& one) {
    return one.second.version.empty() && one.second.placement.empty();
  });
  return all;
}

Result<std::vector<ServiceName>> deployedServices(registry::Registers& registers) {
  CCTL_TRY(const auto all, readAllDesired(registers));
  std::vector<ServiceName> services;
  for (const auto& [service, desired] : all) services.push_back(service);
  return services;
}

Placement placementOf(const ServiceName& service, const Desired& desired) {
  Placement placement;
  for (const auto& [index, host] : desired.placement)
    placement.push_back({InstanceId{service, index}, HostName(host)});
  return placement;
}

Result<ServiceEndpoints> readEndpoints(registry::Registers& registers, const ServiceName& service) {
  return registers.read(endpointsKey(service)).and_then(unpackValue).and_then(decodeEndpoints);
}

Result<ServiceEndpoints> rereadEndpoints(registry::Registers& registers, const ServiceName& service,
                                         const ServiceEndpoints& known) {
  CCTL_TRY(protocol::RegisterValue value, registers.read(endpointsKey(service)));
  if (value.revision == known.revision) return known;
  return unpackValue(std::move(value)).and_then(decodeEndpoints);
}

Result<ServiceEndpoints> updateEndpoints(
    registry::Registers& registers, const ServiceName& service,
    const std::function<void(std::vector<Endpoint>&)>& change) {
  const auto next = [&](const protocol::RegisterValue& value) {
    return changeEndpoints(value, change);
  };
  return updatePacked(registers, endpointsKey(service), next).and_then(decodeEndpoints);
}

Result<bool> replaceEndpoints(registry::Registers& registers, const ServiceName& service,
                              const ServiceEndpoints& changed) {
  const std::string key = endpointsKey(service);
  CCTL_TRY(const protocol::RegisterValue stored, registers.read(key).and_then(unpackValue));
  if (stored.revision != changed.revision) return false;
  const auto replace = [&](std::vector<Endpoint>& endpoints) { endpoints = changed.endpoints; };
  CCTL_TRY(JsonText next, changeEndpoints(stored, replace).and_then(packValue));
  CCTL_TRY(const auto reply, registers.write(key, changed.revision, std::move(next)));
  return reply.swapped;
}

Result<std::map<ServiceName, ServiceEndpoints>> readAllEndpoints(registry::Registers& registers) {
  CCTL_TRY(auto batch, registry::RegisterSnapshot::take(
                           registers, {.prefixes = {endpointsKey({}), retiredKey({})}}));
  CCTL_TRY(auto names, namesBelow(batch, endpointsKey({})));
  CCTL_TRY(auto retired, namesBelow(batch, retiredKey({})));
  names.merge(retired);
  return readEndpointsOf(batch, names);
}

Result<std::map<ServiceName, ServiceEndpoints>> readEndpointsOf(
    registry::Registers& registers, const std::set<ServiceName>& services) {
  std::map<ServiceName, ServiceEndpoints> all;
  if (services.empty()) return all;
  registry::ReadSet wanted;
  for (const ServiceName& service : services) wanted.keys.insert(endpointsKey(service));
  CCTL_TRY(auto batch, registry::RegisterSnapshot::take(registers, wanted));
  for (const ServiceName& service : services) {
    CCTL_TRY(all[service], readEndpoints(batch, service));
  }
  return all;
}

Result<void> markRetired(registry::Registers& registers, const ServiceName& service,
                         bool left_inventory, const std::string& sending) {
  CCTL_CHECK(updateRecord<RetiredRecord>(registers, retiredKey(service), [&](RetiredRecord& mark) {
    mark = {sending, left_inventory};
  }));
  return {};
}

Result<bool> staysRetired(registry::Registers& registers, const ServiceName& service) {
  CCTL_TRY(const protocol::RegisterValue value, registers.read(retiredKey(service)));
  CCTL_TRY(const auto mark, readRecord<RetiredRecord>(value.value, retiredKey(service)));
  return !value.value.isNull() && !mark.left_inventory;
}

Result<bool> wasRetiredAfter(registry::Registers& registers, const ServiceName& service,
                             const std::string& sending) {
  CCTL_TRY(const auto mark, readRecord<RetiredRecord>(registers, retiredKey(service)));
  return !mark.sending.empty() && mark.sending == sending;
}

Result<bool> isRetired(registry::Registers& registers, const ServiceName& service) {
  CCTL_TRY(const protocol::RegisterValue value, registers.read(retiredKey(service)));
  return !value.value.isNull();
}

Result<void> deleteService(registry::Registers& registers, const ServiceName& service) {
  const auto nothing = [](const protocol::RegisterValue&) -> Result<JsonText> {
    return JsonText{};
  };
  for (const std::string& key : {desiredKey(service), endpointsKey(service)})
    CCTL_CHECK(registry::update(registers, key, nothing));
  return {};
}

void endMoves(Desired& desired, const std::function<bool(const HostName&)>& was_asked) {
  for (const auto& [index, to] : std::exchange(desired.moving, {})) {
    const auto placed = desired.placement.find(index);
    const bool is_there = placed != desired.placement.end() && placed->second == to;
    if (!is_there && !was_asked(HostName(to))) desired.left_on.insert(to);
  }
}

void HostMark::addMoved(const std::vector<InstanceId>& ids) {
  for (const InstanceId& id : ids)
    if (std::ranges::count(moved, id) == 0) moved.push_back(id);
}

void HostMark::removeMoved(const std::vector<InstanceId>& ids) {
  for (const InstanceId& id : ids) std::erase(moved, id);
}

std::string HostMark::unfinished(const HostName& host) const {
  if (!draining) return "";
  return fmt::format(
      "{1} began to drain it at {2}, and has not finished; if that drain was interrupted, "
      "'clusterctl drain {0}' resumes it, and 'clusterctl undrain {0}' opens it again",
      host, by, formatTime(at));
}

JsonText encodeHostMark(const HostMark& mark) { return writeRecord(mark); }

Result<HostMark> decodeHostMark(const protocol::RegisterValue& value) {
  return readRecord<HostMark>(value.value, "host");
}

Result<HostMark> readHostMark(registry::Registers& registers, const HostName& host) {
  return readRecord<HostMark>(registers, hostKey(host));
}

Result<HostMark> updateHostMark(registry::Registers& registers, const HostName& host,
                                const std::function<void(HostMark&)>& change) {
  return updateRecord<HostMark>(registers, hostKey(host), change);
}

Result<std::map<HostName, HostMark>> readHostMarks(registry::Registers& registers) {
  const std::string prefix = hostKey(HostName(""));
  CCTL_TRY(auto batch, registry::RegisterSnapshot::take(registers, {.prefixes = {prefix}}));
  CCTL_TRY(const std::vector<std::string> keys, batch.list(prefix));
  std::map<HostName, HostMark> marks;
  for (const std::string& key : keys) {
    const HostName host(key.substr(prefix.size()));
    CCTL_TRY(marks[host], readHostMark(batch, host));
  }
  return marks;
}

Result<std::set<HostName>> readDrained(registry::Registers& registers) {
  CCTL_TRY(const auto marks, readHostMarks(registers));
  std::set<HostName> drained;
  for (const auto& [host, mark] : marks)
    if (mark.drained) drained.insert(host);
  return drained;
}

std::string releaseKey(const ServiceName& service, const Version& version) {
  return fmt::format("release/{}/{}", service, version);
}

Result<void> fixReleaseDigest(registry::Registers& registers, const ServiceName& service,
                              const Version& version, const std::string& digest) {
  CCTL_CHECK(registry::update(registers, releaseKey(service, version),
                              [&](const protocol::RegisterValue& value) {
                                return agreedRelease(value, service, version, digest);
                              }));
  return {};
}

Result<void> checkReleaseDigest(registry::Registers& registers, const ServiceName& service,
                                const Version& version, const std::string& digest) {
  CCTL_TRY(const protocol::RegisterValue value, registers.read(releaseKey(service, version)));
  CCTL_CHECK(agreedRelease(value, service, version, digest));
  return {};
}

Result<std::optional<std::string>> readReleaseDigest(registry::Registers& registers,
                                                     const ServiceName& service,
                                                     const Version& version) {
  CCTL_TRY(const protocol::RegisterValue value, registers.read(releaseKey(service, version)));
  if (value.value.isNull()) return std::nullopt;
  return releaseDigestIn(value);
}

}  // namespace cctl::ops
