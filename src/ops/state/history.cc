#include "ops/state/history.h"

#include <algorithm>
#include <nlohmann/json.hpp>

#include "base/digest.h"
#include "base/stored_format.h"
#include "ops/state/change_fields.h"
#include "ops/state/read_sets.h"
#include "registry/register_snapshot.h"

namespace cctl::ops {
namespace {

constexpr int kHistoryFormat = 1;
constexpr std::string_view kHistoryPrefix = "history/";
// How far back an operation's own entry can be: others append without its lock (`lock break`).
constexpr uint64_t kLookBack = 4;

std::string headKey(const ServiceName& service) {
  return std::string(kHistoryPrefix) + service.str();
}
std::string entryKey(const ServiceName& service, uint64_t number) {
  return fmt::format("{}/{}", headKey(service), number);
}

struct Head {
  uint64_t next = 1;
  std::string digest;  // of entry next - 1
};

Result<Head> decodeHead(const std::string& key, const JsonText& value) {
  if (value.isNull()) return Head{};
  CCTL_TRY(const Json json, parseJson(value.text));
  CCTL_CHECK(refuseNewerFormat(json, kHistoryFormat, "register " + key));
  try {
    Head head{json.at("next"), json.at("digest")};
    if (head.next == 0) throw std::invalid_argument("number 0");
    return head;
  } catch (const std::exception& error) {
    return fail(Code::kCorrupt, "register {} cannot be read: {}", key, jsonProblem(error));
  }
}

JsonText encodeHead(const Head& head) {
  return {dumpJson(Json{{"format", kHistoryFormat}, {"next", head.next}, {"digest", head.digest}})};
}

// All that the digest covers.
Json coveredJson(const HistoryEntry& entry) {
  Json json = fieldsJson(entry.change);
  json["format"] = kHistoryFormat;
  json["number"] = entry.number;
  json["service"] = entry.service.str();
  json["ended"] = formatTime(entry.ended);
  json["outcome"] = endingName(entry.end.ending);
  json["detail"] = entry.end.detail;
  json["recorded_by"] = entry.recorded_by;
  json["previous"] = entry.previous;
  if (entry.is_ended_by_rollback) json["ended_by_rollback"] = true;
  const Json unknown = parseJson(entry.unknown_fields.text).value_or(Json());
  if (unknown.is_object()) json.update(unknown);
  return json;
}

HistoryEntry entryFrom(const Json& json) {
  HistoryEntry entry;
  entry.number = json.at("number");
  entry.service = ServiceName(json.at("service").get<std::string>());
  const Result<ChangeRecord> change = protocol::decodeFields<ChangeRecord>(json);
  if (!change) throw std::invalid_argument(change.error().message);
  entry.change = *change;
  entry.ended = parseTime(json.at("ended").get<std::string>()).value_or(WallTime{});
  const auto ending = endingFromName(json.at("outcome").get<std::string>());
  if (!ending) throw std::invalid_argument("unknown outcome");
  entry.end = {*ending, json.at("detail")};
  entry.recorded_by = json.at("recorded_by");
  entry.previous = json.at("previous");
  entry.digest = json.at("digest");
  entry.is_ended_by_rollback = json.value("ended_by_rollback", false);
  const Json known = coveredJson(entry);
  Json unknown;
  for (const auto& [key, value] : json.items())
    if (key != "digest" && !known.contains(key)) unknown[key] = value;
  entry.unknown_fields = {dumpJson(unknown)};
  return entry;
}

struct Slot {
  uint64_t revision = 0;
  std::optional<HistoryEntry> entry;
  std::string doubt;  // see RegisterValue
};

Result<Slot> readSlot(registry::Registers& registers, const ServiceName& service, uint64_t number) {
  CCTL_TRY(const protocol::RegisterValue value, registers.read(entryKey(service, number)));
  if (value.value.isNull()) return Slot{value.revision, std::nullopt, value.doubt};
  auto entry = decodeEntry(value.value);
  if (!entry) return fail(entry.error().context(entryKey(service, number)));
  return Slot{value.revision, std::move(*entry), value.doubt};
}

// The head, the slot `next`, and up to `count` entries before it.
registry::ReadSet newestSlots(const ServiceName& service, uint64_t next, uint64_t count) {
  registry::ReadSet wanted{.keys = {headKey(service)}};
  for (uint64_t back = 0; back < next && back <= count; ++back)
    wanted.keys.insert(entryKey(service, next - back));
  return wanted;
}

// A dependant follows each step of a command: that is told once, unless something else came between
// or it went otherwise.
bool repeats(const HistoryEntry& entry, const HistoryEntry& newest) {
  return entry.change.action.starts_with("on-change") &&
         entry.change.action == newest.change.action &&
         entry.change.identity == newest.change.identity && entry.end.ending == Ending::kDone &&
         newest.end.ending == Ending::kDone;
}

// Whether one of the newest entries, up to `next`, says it already.
Result<bool> isRecorded(registry::Registers& registers, const HistoryEntry& entry, uint64_t next) {
  for (uint64_t back = 1; back <= std::min(next - 1, kLookBack); ++back) {
    CCTL_TRY(const Slot slot, readSlot(registers, entry.service, next - back));
    if (!slot.entry) continue;
    if (!entry.change.id.empty() && slot.entry->change.id == entry.change.id) return true;
    if (back == 1 && repeats(entry, *slot.entry)) return true;
  }
  return false;
}

// A register that is deleted already, or never was, is left alone.
void forgetEntry(registry::Registers& registers, const ServiceName& service, uint64_t number) {
  const auto value = registers.read(entryKey(service, number));
  // Should this fail, the entry is one more than need be.
  if (value && !value->value.isNull())
    (void)registers.write(entryKey(service, number), value->revision, JsonText{});
}

// The head past an entry. Somebody else may have moved it there already.
Result<void> advance(registry::Registers& registers, const ServiceName& service,
                     const HistoryEntry& entry) {
  const auto next = [&](const protocol::RegisterValue& value) -> Result<JsonText> {
    CCTL_TRY(const Head head, decodeHead(headKey(service), value.value));
    if (head.next > entry.number) return value.value;
    return encodeHead({entry.number + 1, entry.digest});
  };
  CCTL_CHECK(registry::update(registers, headKey(service), next));
  if (entry.number > kHistoryKept) forgetEntry(registers, service, entry.number - kHistoryKept);
  return {};
}

}  // namespace

std::string digestOf(const HistoryEntry& entry) { return sha256Hex(dumpJson(coveredJson(entry))); }

JsonText encodeEntry(const HistoryEntry& entry) {
  Json json = coveredJson(entry);
  json["digest"] = entry.digest;
  return {dumpJson(json)};
}

Result<HistoryEntry> decodeEntry(const JsonText& value) {
  CCTL_TRY(const Json json, parseJson(value.text));
  CCTL_CHECK(refuseNewerFormat(json, kHistoryFormat, "the history entry"));
  try {
    return entryFrom(json);
  } catch (const std::exception& error) {
    return fail(Code::kCorrupt, "not an entry of a history: {}", jsonProblem(error));
  }
}

Result<uint64_t> nextHistoryNumber(registry::Registers& registers, const ServiceName& service) {
  CCTL_TRY(const protocol::RegisterValue value, registers.read(headKey(service)));
  return decodeHead(headKey(service), value.value).transform([](const Head& head) {
    return head.next;
  });
}

std::map<ServiceName, uint64_t> nextHistoryNumbers(registry::Registers& registers,
                                                   const std::vector<ServiceName>& services) {
  const registry::ReadSet heads = registersOfServices({std::string(kHistoryPrefix)}, services);
  std::map<ServiceName, uint64_t> numbers;
  if (auto batch = registry::RegisterSnapshot::take(registers, heads))
    for (const ServiceName& service : services)
      if (const auto next = nextHistoryNumber(*batch, service)) numbers[service] = *next;
  return numbers;
}

Result<void> appendHistory(registry::Registers& live, HistoryEntry entry) {
  const std::string key = headKey(entry.service);
  for (int attempt = 0; attempt < 40; ++attempt) {
    registry::ReadSet wanted = newestSlots(entry.service, entry.number, kLookBack);
    if (entry.number > 0) wanted.to_write = {key, entryKey(entry.service, entry.number)};
    CCTL_TRY(auto registers, registry::RegisterSnapshot::take(live, wanted));
    CCTL_TRY(const protocol::RegisterValue value, registers.read(key));
    CCTL_TRY(const Head head, decodeHead(key, value.value));
    if (std::exchange(entry.number, head.next) != head.next) continue;
    CCTL_TRY(const Slot slot, readSlot(registers, entry.service, head.next));
    if (slot.entry) {  // of a writer that was killed before it moved the head, or is about to
      CCTL_CHECK(advance(registers, entry.service, *slot.entry));
      continue;
    }
    CCTL_TRY(const bool recorded, isRecorded(registers, entry, head.next));
    if (recorded) return {};
    entry.previous = head.digest;
    entry.digest = digestOf(entry);
    CCTL_TRY(const auto reply, registers.write(entryKey(entry.service, entry.number), slot.revision,
                                               encodeEntry(entry)));
    if (!reply.swapped) continue;
    return advance(registers, entry.service, entry);
  }
  return fail(Code::kConflict, "{}: others kept writing the history", entry.service);
}

namespace {

// Entries in the order of their numbers, and whether each follows the one before.
class ChainReader {
 public:
  explicit ChainReader(ServiceName service) : service_(std::move(service)) {}

  // `previous` of the next entry must be this; not known for the oldest that is read.
  void expect(std::optional<std::string> digest) { previous_ = std::move(digest); }

  void take(uint64_t number, Result<Slot> slot) {
    if (slot) doubt(fmt::format("entry {}", number), slot->doubt);
    if (!slot || !slot->entry) {
      history_.problems.push_back(slot ? fmt::format("entry {} is missing", number)
                                       : slot.error().message);
      previous_.reset();
      return;
    }
    HistoryEntry& entry = *slot->entry;
    if (digestOf(entry) != entry.digest || entry.number != number || entry.service != service_)
      history_.problems.push_back(fmt::format("entry {} was changed", number));
    else if (previous_ && entry.previous != *previous_)
      history_.problems.push_back(
          fmt::format("entry {} does not follow the one before it", number));
    previous_ = entry.digest;
    history_.entries.push_back(std::move(entry));
  }

  void doubt(const std::string& what, const std::string& why) {
    if (!why.empty()) history_.problems.push_back(fmt::format("{}: {}", what, why));
  }

  void checkHead(const std::string& digest) {
    if (previous_ && *previous_ != digest)
      history_.problems.push_back("the newest entry is not the one that was written last");
  }

  History done() { return std::move(history_); }

 private:
  const ServiceName service_;
  std::optional<std::string> previous_;
  History history_;
};

}  // namespace

Result<History> readHistory(registry::Registers& registers, const ServiceName& service,
                            uint64_t limit) {
  CCTL_TRY(const protocol::RegisterValue value, registers.read(headKey(service)));
  CCTL_TRY(const Head head, decodeHead(headKey(service), value.value));
  const uint64_t kept = std::min({head.next - 1, kHistoryKept, limit});
  CCTL_TRY(auto batch,
           registry::RegisterSnapshot::take(registers, newestSlots(service, head.next, kept)));
  ChainReader reader(service);
  if (kept == head.next - 1) reader.expect("");
  for (uint64_t number = head.next - kept; number < head.next; ++number) {
    auto slot = readSlot(batch, service, number);
    if (!slot && slot.error().code != Code::kCorrupt) return fail(slot.error());
    reader.take(number, std::move(slot));
  }
  reader.doubt("which entry is the newest", value.doubt);
  reader.checkHead(head.digest);
  // Written, and its writer killed before it was counted in.
  auto uncounted = readSlot(batch, service, head.next);
  if (uncounted && uncounted->entry) reader.take(head.next, std::move(uncounted));
  return reader.done();
}

Result<std::vector<History>> readHistories(registry::Registers& registers,
                                           const std::vector<ServiceName>& services,
                                           uint64_t limit) {
  CCTL_TRY(auto heads,
           registry::RegisterSnapshot::take(
               registers, registersOfServices({std::string(kHistoryPrefix)}, services)));
  registry::ReadSet slots;
  for (const ServiceName& service : services) {
    CCTL_TRY(const uint64_t next, nextHistoryNumber(heads, service));
    addRegisters(slots, newestSlots(service, next, std::min(kHistoryKept, limit)));
  }
  CCTL_TRY(auto batch, registry::RegisterSnapshot::take(heads, slots));
  std::vector<History> all;
  for (const ServiceName& service : services) {
    CCTL_TRY(all.emplace_back(), readHistory(batch, service, limit));
  }
  return all;
}

Result<std::vector<ServiceName>> servicesWithHistory(registry::Registers& registers) {
  CCTL_TRY(const std::vector<std::string> keys, registers.list(std::string(kHistoryPrefix)));
  std::vector<ServiceName> services;
  for (const std::string& key : keys) {
    const std::string name = key.substr(kHistoryPrefix.size());
    if (!name.contains('/') && !name.starts_with('@')) services.emplace_back(name);
  }
  return services;
}

}  // namespace cctl::ops
