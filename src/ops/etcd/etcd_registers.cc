#include "ops/etcd/etcd_registers.h"

#include <algorithm>
#include <nlohmann/json.hpp>

#include "base/base64.h"
#include "base/digest.h"
#include "base/stored_format.h"
#include "ops/state/supervision.h"
#include "registry/membership.h"
#include "registry/write_limits.h"

namespace cctl::ops {
namespace {

using EtcdState = EtcdConfig::State;

constexpr int kEtcdFormat = 1;
constexpr char kTxnPath[] = "/v3/kv/txn";
constexpr size_t kEtcdPage = 60;       // of the largest values, they fit into one HTTP response
constexpr size_t kRangesPerTxn = 120;  // etcd allows 128 operations by default
constexpr size_t kWriteIdBytes = 12;
constexpr uint64_t kWritesLookedBack = 64;
constexpr std::chrono::seconds kAgeLease{120};  // the highest age that can be measured

// The positions of the reads in a transaction.
enum TxnPart : size_t { kConfigPart, kRegisterPart, kAgePart };

bool hasAge(const std::string& key, const JsonText& value) {
  return !value.isNull() &&
         (key == kLeaderKey || key.starts_with("lock/") || key.starts_with("queue/"));
}

// A register's revision is this plus etcd's `version`, which counts the writes to a key.
uint64_t revisionBase(const EtcdConfig& config) {
  return config.incarnation > 1 ? registry::raisedTo(config.incarnation, 0) : 0;
}

// For a revision of an earlier incarnation, it returns a version that no key reaches.
uint64_t versionOf(uint64_t revision, const EtcdConfig& config) {
  constexpr uint64_t kNever = uint64_t{1} << 62U;
  if (revision == 0) return 0;
  const uint64_t base = revisionBase(config);
  return revision > base ? std::min(revision - base, kNever) : kNever;
}

Json rangeOp(const std::string& key) { return {{"request_range", {{"key", base64Encode(key)}}}}; }

Json putOp(const std::string& key, const std::string& value, const std::string& lease = "0") {
  return {{"request_put",
           {{"key", base64Encode(key)}, {"value", base64Encode(value)}, {"lease", lease}}}};
}

Json isEqualOp(const std::string& key, const char* target, const char* field, uint64_t number) {
  return {{"key", base64Encode(key)},
          {"result", "EQUAL"},
          {"target", target},
          {field, std::to_string(number)}};
}

const Json& rangeReply(const Json& reply, size_t part) {
  static const Json kNone;
  const Json& parts = etcdField(reply, "responses");
  return parts.is_array() && part < parts.size() ? etcdField(parts[part], "response_range") : kNone;
}

// Null if the range is empty.
const Json& firstPair(const Json& range) {
  static const Json kNone;
  const Json& pairs = etcdField(range, "kvs");
  return pairs.is_array() && !pairs.empty() ? pairs.front() : kNone;
}

bool succeeded(const Json& reply) { return etcdField(reply, "succeeded") == true; }

std::string encodeEtcdConfig(const EtcdConfig& config) {
  return dumpJson({{"format", kEtcdFormat},
                   {"state", etcdStateName(config.state)},
                   {"incarnation", config.incarnation},
                   {"source", config.source},
                   {"target", config.target}});
}

Error foreignKey(const Json& pair) {
  return {Code::kCorrupt,
          fmt::format("the etcd key {:?} was not written by clusterctl; restore it, or choose an "
                      "unused registry.prefix",
                      etcdBytes(pair, "key"))};
}

Error otherMigration() {
  return {Code::kConflict, "another migration changed the registry in etcd; run this again"};
}

Result<EtcdConfig> decodeEtcdConfig(const Json& pair) {
  if (pair.is_null()) return EtcdConfig();
  const Json json = parseJson(etcdBytes(pair, "value")).value_or(Json());
  CCTL_CHECK(refuseNewerFormat(json, kEtcdFormat, "the registry in etcd"));
  const Json& incarnation = etcdField(json, "incarnation");
  for (const EtcdState state : {EtcdState::kImporting, EtcdState::kActive, EtcdState::kSealed})
    if (etcdText(json, "state") == etcdStateName(state) && incarnation.is_number_unsigned())
      return EtcdConfig{state, incarnation.get<uint64_t>(), etcdText(json, "source"),
                        etcdText(json, "target"), etcdNumber(pair, "mod_revision")};
  return fail(foreignKey(pair));
}

// A stored value is this, the register's text byte for byte, and "}".
std::string envelopeHead(const std::string& write_id) {
  return fmt::format(R"({{"write":"{}","value":)", write_id);
}

}  // namespace

struct EtcdRegisters::Stored {
  uint64_t version = 0;
  uint64_t mod_revision = 0;
  std::string write_id{};
  JsonText value{};

  static Result<Stored> decode(const Json& pair) {
    if (pair.is_null()) return Stored();
    constexpr std::string_view kBeforeId = R"({"write":")";
    const std::string text = etcdBytes(pair, "value");
    const std::string id = text.substr(std::min(kBeforeId.size(), text.size()), 2 * kWriteIdBytes);
    const std::string head = envelopeHead(id);
    if (!text.starts_with(head) || !text.ends_with('}')) return fail(foreignKey(pair));
    return Stored{etcdNumber(pair, "version"), etcdNumber(pair, "mod_revision"), id,
                  JsonText{text.substr(head.size(), text.size() - head.size() - 1)}};
  }
};

struct EtcdRegisters::Write {
  std::string key;
  uint64_t expected = 0;
  JsonText value;
  std::string id;  // identifies this write if its reply is lost
};

std::string etcdStateName(EtcdState state) {
  switch (state) {
    case EtcdState::kImporting:
      return "importing";
    case EtcdState::kActive:
      return "active";
    case EtcdState::kSealed:
      return "sealed";
    case EtcdState::kAbsent:
      break;
  }
  return "absent";
}

Result<void> refuseClosed(const EtcdConfig& config) {
  if (config.state == EtcdState::kImporting)
    return fail(Code::kBadInput,
                "the migration of the registry to etcd is in progress or was interrupted; to "
                "complete it, run 'clusterctl registry migrate --to etcd'");
  if (config.state == EtcdState::kSealed)
    return fail(Code::kBadInput,
                "the registry in etcd is sealed, because its data was moved to the built-in "
                "engine; set `registry.engine: builtin` in cluster.yaml. If 'clusterctl registry "
                "migrate --to builtin' was interrupted, run it again");
  return {};
}

std::string etcdKeyOf(const EtcdSettings& settings, const std::string& key) {
  return settings.prefix + "registers/" + key;
}

EtcdRegisters::EtcdRegisters(EtcdOptions options, FirstIncarnation first_incarnation,
                             EtcdState serves)
    : client_(std::move(options)),
      first_incarnation_(std::move(first_incarnation)),
      serves_(serves),
      config_key_(client_.options().settings.prefix + "config"),
      ages_prefix_(client_.options().settings.prefix + "ages/") {}

// ---- the config --------------------------------------------------------------------------------

// Decodes and remembers the config that a transaction has read.
Result<EtcdConfig> EtcdRegisters::accept(const Json& reply) {
  CCTL_TRY(EtcdConfig config, decodeEtcdConfig(firstPair(rangeReply(reply, kConfigPart))));
  const std::lock_guard lock(mutex_);
  // A later migration passes through the same state, but copies other data.
  if (serves_ != EtcdState::kActive && config_ && config_->mod_revision != config.mod_revision)
    return fail(otherMigration());
  config_ = config;
  return config;
}

Result<EtcdConfig> EtcdRegisters::readConfig() {
  const Json request = {{"success", Json::array({rangeOp(config_key_)})}};
  CCTL_TRY(const Json reply, client_.call(kTxnPath, request));
  return accept(reply);
}

Result<EtcdConfig> EtcdRegisters::swapConfig(const EtcdConfig& next) {
  Json changes = Json::array({putOp(config_key_, encodeEtcdConfig(next))});
  if (next.state == EtcdState::kImporting)
    changes.push_back(
        {{"request_delete_range", etcdRange(etcdKeyOf(client_.options().settings, ""))}});
  const Json unchanged = isEqualOp(config_key_, "MOD", "mod_revision", next.mod_revision);
  CCTL_CHECK(client_.call(kTxnPath, {{"compare", Json::array({unchanged})}, {"success", changes}}));
  CCTL_TRY(EtcdConfig now, readConfig());
  if (encodeEtcdConfig(now) == encodeEtcdConfig(next)) return now;
  return fail(Code::kConflict,
              "another command changed the state of the registry in etcd; run this one again");
}

Result<void> EtcdRegisters::checkServes(const EtcdConfig& config) {
  if (config.state == serves_) return {};
  if (serves_ != EtcdState::kActive) return fail(otherMigration());
  CCTL_CHECK(refuseClosed(config));
  if (!is_known_new_) CCTL_CHECK(first_incarnation_(false));
  is_known_new_ = true;
  return {};
}

// Initializes the registry if there is none.
Result<EtcdConfig> EtcdRegisters::configForWrite() {
  if (const std::lock_guard lock(mutex_); config_ && config_->state == serves_) return *config_;
  CCTL_TRY(EtcdConfig config, readConfig());
  if (config.state == EtcdState::kAbsent && serves_ == EtcdState::kActive) {
    const Result<EtcdConfig> created = first_incarnation_(true).and_then(
        [&](uint64_t incarnation) { return swapConfig({EtcdState::kActive, incarnation}); });
    CCTL_TRY(config, readConfig());  // another command may have been faster
    if (config.state == EtcdState::kAbsent && !created) return fail(created.error());
  }
  CCTL_CHECK(checkServes(config));
  return config;
}

// ---- reading -----------------------------------------------------------------------------------

Json EtcdRegisters::readRequests(const std::string& key) const {
  return Json::array({rangeOp(config_key_), rangeOp(etcdKeyOf(client_.options().settings, key)),
                      rangeOp(ages_prefix_ + key)});
}

// A write attaches a marker key to a new lease that nobody renews. The lease's remaining time gives
// the age by etcd's clock. A new etcd leader restarts all leases, which only lowers the result.
Millis EtcdRegisters::ageOf(const Json& marker) {
  if (marker.is_null()) return kAgeLease;
  const SteadyTime asked = std::chrono::steady_clock::now();
  const auto lease = client_.call("/v3/kv/lease/timetolive", {{"ID", etcdText(marker, "lease")}});
  if (!lease) return Millis(0);
  const uint64_t granted = etcdNumber(*lease, "grantedTTL");
  const uint64_t left = etcdNumber(*lease, "TTL");  // rounded down
  if (left >= granted) return Millis(0);
  const std::chrono::seconds used(static_cast<int64_t>(granted - left - 1));
  const auto since_read = std::chrono::ceil<Millis>(std::chrono::steady_clock::now() - asked);
  return std::max<Millis>(Millis(0), used - since_read);
}

Result<protocol::RegisterValue> EtcdRegisters::valueOf(const std::string& key,
                                                       const EtcdConfig& config,
                                                       const Json& reply) {
  CCTL_TRY(const Stored stored, Stored::decode(firstPair(rangeReply(reply, kRegisterPart))));
  if (stored.version == 0) return protocol::RegisterValue{};
  const Millis age =
      hasAge(key, stored.value) ? ageOf(firstPair(rangeReply(reply, kAgePart))) : Millis(0);
  return protocol::RegisterValue{revisionBase(config) + stored.version, stored.value, age};
}

Result<protocol::RegisterValue> EtcdRegisters::read(const std::string& key) {
  CCTL_TRY(const Json reply, client_.call(kTxnPath, {{"success", readRequests(key)}}));
  CCTL_TRY(const EtcdConfig config, accept(reply));
  CCTL_CHECK(checkServes(config));
  return valueOf(key, config, reply);
}

Result<std::vector<std::string>> EtcdRegisters::list(const std::string& prefix) {
  const size_t skipped = etcdKeyOf(client_.options().settings, "").size();
  Json range = etcdRange(etcdKeyOf(client_.options().settings, prefix));
  range["limit"] = std::to_string(kEtcdPage);
  std::vector<std::string> keys;
  for (;;) {
    const Json reads = Json::array({rangeOp(config_key_), Json{{"request_range", range}}});
    CCTL_TRY(const Json reply, client_.call(kTxnPath, {{"success", reads}}));
    CCTL_TRY(const EtcdConfig config, accept(reply));
    CCTL_CHECK(checkServes(config));
    const Json& page = rangeReply(reply, kRegisterPart);
    for (const Json& pair : etcdField(page, "kvs")) {
      CCTL_TRY(const Stored stored, Stored::decode(pair));
      const std::string key = etcdBytes(pair, "key");
      if (!stored.value.isNull()) keys.push_back(key.substr(std::min(skipped, key.size())));
      range["key"] = base64Encode(key + '\0');
    }
    if (etcdField(page, "more") != true) return keys;
  }
}

// One transaction. It leaves in `ranges` what is still to be read.
Result<void> EtcdRegisters::readRanges(Json& ranges, registry::RegisterValues& values) {
  constexpr size_t kMarkersPart = 1;
  Json reads =
      Json::array({rangeOp(config_key_), Json{{"request_range", etcdRange(ages_prefix_)}}});
  for (Json& range : std::exchange(ranges, Json::array()))
    (reads.size() < kRangesPerTxn ? reads : ranges).push_back(std::move(range));
  CCTL_TRY(const Json reply, client_.call(kTxnPath, {{"success", reads}}));
  CCTL_TRY(const EtcdConfig config, accept(reply));
  CCTL_CHECK(checkServes(config));
  std::map<std::string, Json> markers;
  for (const Json& pair : etcdField(rangeReply(reply, kMarkersPart), "kvs"))
    markers[etcdBytes(pair, "key")] = pair;
  const size_t skipped = etcdKeyOf(client_.options().settings, "").size();
  for (size_t part = kMarkersPart + 1; part < reads.size(); ++part) {
    for (const Json& pair : etcdField(rangeReply(reply, part), "kvs")) {
      CCTL_TRY(const Stored stored, Stored::decode(pair));
      const std::string whole = etcdBytes(pair, "key");
      const std::string key = whole.substr(std::min(skipped, whole.size()));
      values[key] = {revisionBase(config) + stored.version, stored.value,
                     hasAge(key, stored.value) ? ageOf(markers[ages_prefix_ + key]) : Millis(0)};
      reads[part]["request_range"]["key"] = base64Encode(whole + '\0');
    }
    if (etcdField(rangeReply(reply, part), "more") == true) ranges.push_back(reads[part]);
  }
  return {};
}

Result<registry::RegisterValues> EtcdRegisters::readAll(const registry::ReadSet& wanted) {
  const EtcdSettings& settings = client_.options().settings;
  registry::RegisterValues values;
  Json ranges = Json::array();
  for (const std::string& prefix : wanted.prefixes) {
    Json range = etcdRange(etcdKeyOf(settings, prefix));
    range["limit"] =
        std::to_string(kEtcdPage / 2);  // desired/ and endpoints/ can both have large values
    ranges.push_back({{"request_range", range}});
  }
  for (const std::string& key : wanted.keys) {
    values[key] = {};
    if (std::ranges::none_of(wanted.prefixes,
                             [&](const std::string& prefix) { return key.starts_with(prefix); }))
      ranges.push_back(rangeOp(etcdKeyOf(settings, key)));
  }
  while (!ranges.empty()) CCTL_CHECK(readRanges(ranges, values));
  return values;
}

// ---- writing -----------------------------------------------------------------------------------

Result<Json> EtcdRegisters::swapRequest(const Write& wanted, const EtcdConfig& config) {
  const std::string key = etcdKeyOf(client_.options().settings, wanted.key);
  Json puts = Json::array({putOp(key, envelopeHead(wanted.id) + wanted.value.text + "}")});
  if (hasAge(wanted.key, wanted.value)) {
    CCTL_TRY(const Json lease,
             client_.call("/v3/lease/grant", {{"TTL", std::to_string(kAgeLease.count())}}));
    puts.push_back(putOp(ages_prefix_ + wanted.key, "", etcdText(lease, "ID")));
  }
  const Json conditions =
      Json::array({isEqualOp(config_key_, "MOD", "mod_revision", config.mod_revision),
                   isEqualOp(key, "VERSION", "version", versionOf(wanted.expected, config))});
  return Json{{"compare", conditions}, {"success", puts}, {"failure", readRequests(wanted.key)}};
}

// Whether an attempt without a reply created `version`. It looks back in etcd's history.
Result<bool> EtcdRegisters::wasWritten(const Write& wanted, uint64_t version, Stored stored) {
  if (stored.version > version + kWritesLookedBack)
    return fail(Code::kConflict, "it has changed too often since");
  const std::string key = base64Encode(etcdKeyOf(client_.options().settings, wanted.key));
  while (stored.version > version) {
    const Json request = {{"key", key}, {"revision", std::to_string(stored.mod_revision - 1)}};
    CCTL_TRY(const Json reply, client_.call("/v3/kv/range", request));
    CCTL_TRY(stored, Stored::decode(firstPair(reply)));
  }
  return stored.write_id == wanted.id;
}

// `in_doubt` is true on return if the write may have taken effect.
Result<protocol::RegisterWriteReply> EtcdRegisters::swap(const Write& wanted, bool& in_doubt) {
  for (;;) {
    CCTL_TRY(const EtcdConfig config, configForWrite());
    CCTL_TRY(const Json request, swapRequest(wanted, config));
    CCTL_TRY(const Json reply, client_.call(kTxnPath, request, &in_doubt));
    const uint64_t version = versionOf(wanted.expected, config) + 1;
    bool swapped = succeeded(reply);
    if (!swapped && in_doubt) {
      CCTL_TRY(Stored stored, Stored::decode(firstPair(rangeReply(reply, kRegisterPart))));
      CCTL_TRY(swapped, wasWritten(wanted, version, std::move(stored)));
    }
    in_doubt = false;
    if (swapped)
      return protocol::RegisterWriteReply{true, {revisionBase(config) + version, wanted.value}};
    CCTL_TRY(const EtcdConfig now, accept(reply));
    if (now.mod_revision != config.mod_revision) continue;
    CCTL_TRY(protocol::RegisterValue current, valueOf(wanted.key, config, reply));
    return protocol::RegisterWriteReply{false, std::move(current)};
  }
}

Result<protocol::RegisterWriteReply> EtcdRegisters::write(const std::string& key, uint64_t expected,
                                                          JsonText value) {
  CCTL_CHECK(registry::checkWrite(key, value));
  bool in_doubt = false;
  auto reply = swap({key, expected, std::move(value), randomHex(kWriteIdBytes)}, in_doubt);
  if (reply || !in_doubt) return reply;
  return fail(Code::kUnknownOutcome, "register {}: whether it was written is unknown: {}", key,
              reply.error().message);
}

}  // namespace cctl::ops
