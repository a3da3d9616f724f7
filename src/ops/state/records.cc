#include "ops/state/records.h"

#include <algorithm>
#include <charconv>
#include <nlohmann/json.hpp>
#include <set>

#include "base/stored_format.h"
#include "ops/state/cluster_release.h"
#include "ops/state/packed_value.h"
#include "protocol/define.h"
#include "registry/register_snapshot.h"

namespace cctl::ops {

CCTL_DESCRIBE(TaskRun) {
  v("version", m.version), v("deployed", m.deployed), v("host", m.host), v("started", m.started);
  v("took", m.took), v("failure", m.failure);
}

namespace {

constexpr int kRecordFormat = 1;

std::string desiredKey(const ServiceName& service) { return "desired/" + service.str(); }
std::string hostKey(const HostName& host) { return "host/" + host.str(); }
std::string retiredKey(const ServiceName& service) { return "retired/" + service.str(); }
std::string endpointsKey(const ServiceName& service) { return "endpoints/" + service.str(); }

int indexFrom(const std::string& text) {
  int index = -1;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), index);
  if (error != std::errc() || end != text.data() + text.size() || index < 0)
    throw std::invalid_argument("instance number \"" + text + "\"");
  return index;
}

// `key` is for messages.
Result<Json> parseRecord(const protocol::RegisterValue& value, const std::string& key) {
  CCTL_TRY(Json json, parseJson(value.value.text));
  if (!json.is_object()) return fail(Code::kCorrupt, "register {}: not a JSON object", key);
  CCTL_CHECK(refuseNewerFormat(json, kRecordFormat, "register " + key));
  return json;
}

// Every rollout that proves a spec sets its time, also one that changes only a secret.
TargetSeals sealsOf(const Desired& desired) {
  return {fmt::format("{:.16} {}", desired.spec_digest,
                      desired.good.empty() ? "" : formatTime(desired.good.front().at)),
          desired.unfinished()};
}

std::string scaleSealOf(const Desired& desired) {
  return fmt::format("{:.16} {}", desired.spec_digest, desired.placement.size());
}

Json encodeTaskRun(const std::optional<TaskRun>& run) {
  return run ? Json::parse(protocol::encodeFields(*run)) : Json();
}

std::optional<TaskRun> decodeTaskRun(const Json& json) {
  if (json.is_null()) return std::nullopt;
  const auto run = protocol::decodeFields<TaskRun>(json);
  return run ? std::optional(*run) : std::nullopt;
}

Desired desiredFrom(const Json& json) {
  Desired desired;
  desired.version = json.at("version");
  desired.spec_digest = json.at("spec");
  desired.last_good = json.at("last_good");
  if (const auto good = json.find("good"); good != json.end()) {
    for (const Json& one : *good)
      desired.good.push_back({one.at("version"), one.at("spec"),
                              parseTime(one.at("at").get<std::string>()).value_or(WallTime{})});
  } else if (!desired.last_good.empty()) {  // written before there was a list
    desired.good.push_back({desired.last_good, desired.spec_digest, WallTime{}});
  }
  for (const auto& [index, host] : json.at("placement").items())
    desired.placement[indexFrom(index)] = host.get<std::string>();
  for (const auto& [index, held] : json.at("held").items())
    desired.held[indexFrom(index)] = {
        held.at("by"), parseTime(held.at("at").get<std::string>()).value_or(WallTime{})};
  if (const auto left = json.find("left_on"); left != json.end())
    desired.left_on = left->get<std::set<std::string>>();
  desired.replaced = json.value("replaced", std::vector<std::string>());
  if (const auto moving = json.find("moving"); moving != json.end())
    for (const auto& [index, host] : moving->items())
      desired.moving[indexFrom(index)] = host.get<std::string>();
  desired.refused_endpoints = json.value("refused_endpoints", "");
  desired.refused_by = json.value("refused_by", std::set<int>());
  desired.rolling_back_to = json.value("rolling_back_to", "");
  desired.canary = json.value("canary", "");
  if (const Json name = json.value("application", Json()); !name.is_null())
    desired.application = name.get<std::string>();
  desired.awaits_restore = json.value("awaits_restore", false);
  desired.prefers_nat = json.value("prefers_nat", false);
  desired.data_of = json.value("data_of", "");
  desired.settings = decodeSettingsMark(json.value("settings", Json()));
  desired.task_run = decodeTaskRun(json.value("task_run", Json()));
  desired.rolling_to = json.at("rolling_to");
  desired.rolling_by = json.at("rolling_by");
  desired.targets = decodeTargets(json.value("targets", Json()), sealsOf(desired));
  desired.changes = decodeMarks(json.value("changes", Json()), sealsOf(desired));
  desired.scale = decodeScale(json.value("scale", Json()), scaleSealOf(desired));
  return desired;
}

Json encodeGood(const std::vector<GoodSpec>& good) {
  Json json = Json::array();
  for (const GoodSpec& one : good)
    json.push_back({{"version", one.version}, {"spec", one.spec}, {"at", formatTime(one.at)}});
  return json;
}

Json encodeHosts(const std::map<int, std::string>& hosts) {
  Json json = Json::object();
  for (const auto& [index, host] : hosts) json[std::to_string(index)] = host;
  return json;
}

Json encodeHeld(const std::map<int, Held>& held) {
  Json json = Json::object();
  for (const auto& [index, hold] : held)
    json[std::to_string(index)] = {{"by", hold.by}, {"at", formatTime(hold.at)}};
  return json;
}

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
  CCTL_TRY(const Json json, parseRecord(value, "release"));
  const Json digest = json.value("digest", Json());
  if (!digest.is_string()) return fail(Code::kCorrupt, "register release: \"digest\" is missing");
  return digest.get<std::string>();
}

// What release/S/V is to be for this content.
Result<JsonText> agreedRelease(const protocol::RegisterValue& value, const ServiceName& service,
                               const Version& version, const std::string& digest) {
  if (value.value.isNull())
    return JsonText{dumpJson(Json{{"format", kRecordFormat}, {"digest", digest}})};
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

JsonText encodeDesired(const Desired& desired) {
  return {dumpJson(Json{{"format", kRecordFormat},
                        {"version", desired.version},
                        {"spec", desired.spec_digest},
                        {"last_good", desired.last_good},
                        {"good", encodeGood(desired.good)},
                        {"placement", encodeHosts(desired.placement)},
                        {"moving", encodeHosts(desired.moving)},
                        {"held", encodeHeld(desired.held)},
                        {"left_on", desired.left_on},
                        {"replaced", desired.replaced},
                        {"refused_endpoints", desired.refused_endpoints},
                        {"refused_by", desired.refused_by},
                        {"rolling_back_to", desired.rolling_back_to},
                        {"canary", desired.canary},
                        {"application", desired.application ? Json(*desired.application) : Json()},
                        {"prefers_nat", desired.prefers_nat},
                        {"data_of", desired.data_of},
                        {"awaits_restore", desired.awaits_restore},
                        {"settings", encodeSettingsMark(desired.settings)},
                        {"task_run", encodeTaskRun(desired.task_run)},
                        {"targets", encodeTargets(desired.targets, sealsOf(desired))},
                        {"changes", encodeMarks(desired.changes, sealsOf(desired))},
                        {"scale", encodeScale(desired.scale, scaleSealOf(desired))},
                        {"rolling_to", desired.rolling_to},
                        {"rolling_by", desired.rolling_by}})};
}

Result<Desired> decodeDesired(const protocol::RegisterValue& value) {
  if (value.value.isNull()) {
    Desired desired;
    desired.revision = value.revision;
    return desired;
  }
  CCTL_TRY(const Json json, parseRecord(value, "desired"));
  try {
    Desired desired = desiredFrom(json);
    desired.revision = value.revision;
    return desired;
  } catch (const std::exception& error) {
    return fail(Code::kCorrupt, "the wanted state in the registry cannot be read: {}",
                jsonProblem(error));
  }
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
  const auto next = [&](const protocol::RegisterValue& value) -> Result<JsonText> {
    Json json{{"format", kRecordFormat}};
    if (!value.value.isNull()) {
      CCTL_TRY(json, parseRecord(value, retiredKey(service)));
    }
    json.erase("sending");
    if (!sending.empty()) json["sending"] = sending;
    json.erase("left_inventory");
    if (left_inventory) json["left_inventory"] = true;
    return JsonText{dumpJson(json)};
  };
  CCTL_CHECK(registry::update(registers, retiredKey(service), next));
  return {};
}

Result<bool> staysRetired(registry::Registers& registers, const ServiceName& service) {
  CCTL_TRY(const protocol::RegisterValue value, registers.read(retiredKey(service)));
  if (value.value.isNull()) return false;
  CCTL_TRY(const Json json, parseRecord(value, retiredKey(service)));
  return !json.contains("left_inventory");
}

Result<bool> wasRetiredAfter(registry::Registers& registers, const ServiceName& service,
                             const std::string& sending) {
  CCTL_TRY(const protocol::RegisterValue value, registers.read(retiredKey(service)));
  if (value.value.isNull()) return false;
  CCTL_TRY(const Json json, parseRecord(value, retiredKey(service)));
  return json.value("sending", Json()) == sending;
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

JsonText encodeHostMark(const HostMark& mark) {
  Json stopped = Json::array();
  for (const InstanceId& id : mark.stopped) stopped.push_back(id.text());
  Json json{{"format", kRecordFormat},   {"drained", mark.drained}, {"by", mark.by},
            {"at", formatTime(mark.at)}, {"stopped", stopped},      {"draining", mark.draining}};
  for (const InstanceId& id : mark.moved) json["moved"].push_back(id.text());
  return {dumpJson(json)};
}

Result<HostMark> decodeHostMark(const protocol::RegisterValue& value) {
  if (value.value.isNull()) return HostMark{};
  CCTL_TRY(const Json json, parseRecord(value, "host"));
  try {
    HostMark mark;
    mark.drained = json.at("drained");
    mark.by = json.at("by");
    mark.at = parseTime(json.at("at").get<std::string>()).value_or(WallTime{});
    mark.draining = json.value("draining", false);
    for (const Json& text : json.at("stopped")) {
      CCTL_TRY(const InstanceId id, parseInstanceId(text.get<std::string>()));
      mark.stopped.push_back(id);
    }
    for (const Json& text : json.value("moved", Json::array())) {
      CCTL_TRY(const InstanceId id, parseInstanceId(text.get<std::string>()));
      mark.moved.push_back(id);
    }
    return mark;
  } catch (const std::exception& error) {
    return fail(Code::kCorrupt, "the mark of a host in the registry cannot be read: {}",
                jsonProblem(error));
  }
}

Result<HostMark> readHostMark(registry::Registers& registers, const HostName& host) {
  CCTL_TRY(const protocol::RegisterValue value, registers.read(hostKey(host)));
  return decodeHostMark(value);
}

Result<HostMark> updateHostMark(registry::Registers& registers, const HostName& host,
                                const std::function<void(HostMark&)>& change) {
  const auto next = [&](const protocol::RegisterValue& value) -> Result<JsonText> {
    CCTL_TRY(HostMark mark, decodeHostMark(value));
    change(mark);
    return encodeHostMark(mark);
  };
  CCTL_TRY(const protocol::RegisterValue value, registry::update(registers, hostKey(host), next));
  return decodeHostMark(value);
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
