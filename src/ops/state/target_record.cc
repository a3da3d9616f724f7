#include "ops/state/target_record.h"

#include <nlohmann/json.hpp>

namespace cctl::ops {

Json encodeTargets(const TargetRecord& record, const TargetSeals& seals) {
  Json json{{"seal", seals.deployed},
            {"values", record.values ? Json(*record.values) : Json()},
            {"behind", record.behind},
            {"failed", record.failed},
            {"open", Json()}};
  if (record.recovery_keeps) json["recovery_keeps"] = *record.recovery_keeps;
  if (const auto& open = record.open; open && !seals.open.empty())
    json["open"] = {{"seal", seals.open},
                    {"version", open->target.version},
                    {"spec", open->target.spec},
                    {"values", open->target.values},
                    {"application", open->application},
                    {"canaries", open->canaries},
                    {"opaque", open->is_opaque},
                    {"moves_data", open->moves_data}};
  return json;
}

TargetRecord decodeTargets(const Json& json, const TargetSeals& seals) {
  TargetRecord record;
  if (json.is_null() || json.at("seal") != seals.deployed) return record;
  if (!json.at("values").is_null()) record.values = json.at("values").get<std::string>();
  record.behind = json.at("behind").get<std::set<int>>();
  record.failed = json.at("failed").get<std::set<int>>();
  if (json.contains("recovery_keeps")) record.recovery_keeps = json.at("recovery_keeps").get<int>();
  if (const Json& open = json.at("open"); !open.is_null() && open.at("seal") == seals.open)
    record.open = OpenRollout{{open.at("version"), open.at("spec"), open.at("values")},
                              open.at("application"),
                              open.at("canaries").get<std::set<int>>(),
                              open.at("opaque"),
                              open.value("moves_data", false)};
  return record;
}

}  // namespace cctl::ops
