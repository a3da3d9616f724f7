#include "serve/api/operation_records.h"

#include <algorithm>
#include <nlohmann/json.hpp>
#include <utility>

#include "base/digest.h"
#include "base/stored_format.h"

namespace cctl::serve {
namespace {

constexpr int kOperationsFormat = 1;
constexpr uint32_t kOperationRegisters = 32;
// Together below the 256 KiB that every registry member accepts.
constexpr size_t kRecordsPerRegister = 6;
constexpr size_t kLargestRecordedOperation = 32U << 10U;

using OperationRecords = std::vector<OperationRecord>;

std::string operationsKey(const std::string& id) {
  return fmt::format("operations/{}", crc32c(id) % kOperationRegisters);
}

JsonText encodeOperationRecords(const OperationRecords& records) {
  Json list = Json::array();
  for (const OperationRecord& one : records)
    list.push_back({{"id", one.id},
                    {"owner", one.owner},
                    {"services", one.services},
                    {"renewed", formatTime(one.renewed)},
                    {"ended", one.has_ended},
                    {"operation", Json::parse(one.operation.text)},
                    {"cancel", one.cancel},
                    {"cancelled_by", one.cancelled_by}});
  return {dumpJson({{"format", kOperationsFormat}, {"operations", list}})};
}

Result<OperationRecords> decodeOperationRecords(const JsonText& value) {
  OperationRecords records;
  if (value.isNull()) return records;
  CCTL_TRY(const Json json, parseJson(value.text));
  CCTL_CHECK(refuseNewerFormat(json, kOperationsFormat, "register operations"));
  try {
    for (const Json& one : json.at("operations"))
      records.push_back({one.at("id"),
                         one.at("owner"),
                         one.at("services").get<std::vector<std::string>>(),
                         parseTime(one.value("renewed", "")).value_or(WallTime{}),
                         one.at("ended"),
                         {dumpJson(one.at("operation"))},
                         one.at("cancel"),
                         one.value("cancelled_by", "")});
  } catch (const Json::exception& error) {
    return fail(Code::kCorrupt, "register operations: {}", jsonProblem(error));
  }
  return records;
}

Result<OperationRecord> recordIn(const protocol::RegisterValue& stored, const std::string& id) {
  CCTL_TRY(OperationRecords records, decodeOperationRecords(stored.value));
  const auto found = std::ranges::find(records, id, &OperationRecord::id);
  if (found != records.end()) return std::move(*found);
  return fail(Code::kNotFound, "there is no recent operation \"{}\"; see /api/v1/history", id);
}

Result<OperationRecord> changeOperationRecords(
    registry::Registers& registers, const std::string& id,
    const std::function<void(OperationRecords&)>& change) {
  const auto next = [&](const protocol::RegisterValue& stored) -> Result<JsonText> {
    CCTL_TRY(OperationRecords records, decodeOperationRecords(stored.value));
    change(records);
    return encodeOperationRecords(records);
  };
  CCTL_TRY(const protocol::RegisterValue stored,
           registry::update(registers, operationsKey(id), next));
  return recordIn(stored, id);
}

void putOperationRecord(OperationRecord record, OperationRecords& records) {
  const auto same = std::ranges::find(records, record.id, &OperationRecord::id);
  if (same != records.end()) {
    record.cancel = same->cancel;
    record.cancelled_by = same->cancelled_by;
    if (same->owner == record.owner && !same->has_ended) *same = std::move(record);
    return;
  }
  if (records.size() >= kRecordsPerRegister)
    records.erase(std::ranges::min_element(records, {}, &OperationRecord::renewed));
  records.push_back(std::move(record));
}

}  // namespace

JsonText shortenedOperation(Json operation) {
  const auto fits = [&] { return dumpJson(operation).size() <= kLargestRecordedOperation; };
  for (Json& progress = operation.at("progress"); !progress.empty() && !fits();)
    progress.erase(progress.begin(),
                   progress.end() - static_cast<std::ptrdiff_t>(progress.size() / 2));
  for (const char* key : {"result", "output"})
    if (!fits()) operation[key] = nullptr;
  for (const char* key : {"error", "command"})
    if (!fits() && operation[key].is_string())
      operation[key] = operation[key].get<std::string>().substr(0, 2'000);
  return {dumpJson(operation)};
}

Result<OperationRecord> writeOperationRecord(registry::Registers& registers,
                                             const OperationRecord& record) {
  return changeOperationRecords(registers, record.id, std::bind_front(putOperationRecord, record));
}

Result<OperationRecord> readOperationRecord(registry::Registers& registers, const std::string& id) {
  CCTL_TRY(const protocol::RegisterValue stored, registers.read(operationsKey(id)));
  return recordIn(stored, id);
}

Result<void> cancelRecordedOperation(registry::Registers& registers, const std::string& id,
                                     const std::string& token) {
  CCTL_CHECK(changeOperationRecords(registers, id, [&](OperationRecords& records) {
    for (OperationRecord& one : records)
      if (one.id == id && !one.has_ended && !std::exchange(one.cancel, true))
        one.cancelled_by = token;
  }));
  return {};
}

Result<size_t> cancelOperationsOf(registry::Registers& registers, const std::string& token) {
  CCTL_TRY(const registry::RegisterValues all, registers.readAll({.prefixes = {"operations/"}}));
  size_t count = 0;
  for (const auto& [key, stored] : all) {
    CCTL_TRY(const OperationRecords records, decodeOperationRecords(stored.value));
    for (const OperationRecord& one : records) {
      if (one.has_ended || Json::parse(one.operation.text).value("by", "") != token) continue;
      CCTL_CHECK(cancelRecordedOperation(registers, one.id, ""));
      ++count;
    }
  }
  return count;
}

}  // namespace cctl::serve
