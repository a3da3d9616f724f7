// Reads and writes the value of a register, as a type that CCTL_DESCRIBE describes. Included by .cc
// files only.
#pragma once

#include <string>

#include "base/stored_format.h"
#include "protocol/define.h"
#include "registry/register.h"

namespace cctl::ops {

template <typename T>
Json fieldsJson(const T& record) {
  return Json::parse(protocol::encodeFields(record));
}

// The keys are sorted, as a registry returns them, so two values can be compared as text.
template <typename T>
JsonText writeRecord(const T& record, int format = 1) {
  Json json = fieldsJson(record);
  json["format"] = format;
  return {dumpJson(json)};
}

// A register without a value gives T{}. kRefused if its format is above `newest_format`.
template <typename T>
Result<T> readRecord(const JsonText& value, const std::string& key, int newest_format = 1) {
  if (value.isNull()) return T{};
  CCTL_TRY(const Json json, parseJson(value.text));
  CCTL_CHECK(refuseNewerFormat(json, newest_format, "register " + key));
  Result<T> record = protocol::decodeFields<T>(json);
  if (record) return record;
  return fail(Code::kCorrupt, "register {} cannot be read: {}", key, record.error().message);
}

template <typename T>
Result<T> readRecord(registry::Registers& registers, const std::string& key) {
  CCTL_TRY(const protocol::RegisterValue stored, registers.read(key));
  return readRecord<T>(stored.value, key);
}

// Calls `change` with a T&, again if another writer was faster. Returns what the register then has.
template <typename T>
Result<T> updateRecord(registry::Registers& registers, const std::string& key, const auto& change) {
  const auto next = [&](const protocol::RegisterValue& stored) -> Result<JsonText> {
    CCTL_TRY(T record, readRecord<T>(stored.value, key));
    change(record);
    return writeRecord(record);
  };
  CCTL_TRY(const protocol::RegisterValue stored, registry::update(registers, key, next));
  return readRecord<T>(stored.value, key);
}

}  // namespace cctl::ops
