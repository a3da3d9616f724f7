#include "ops/state/change_marks.h"

#include <nlohmann/json.hpp>

namespace cctl::ops {
namespace {

Json encodeChangeMark(const std::optional<ChangeMark>& mark) {
  if (!mark) return {};
  Json json{{"id", mark->id},         {"order", mark->order},
            {"by", mark->by},         {"at", formatTime(mark->at)},
            {"spec", mark->spec},     {"replaced", mark->replaced},
            {"undoes", mark->undoes}, {"ends_at_canary", mark->ends_at_canary}};
  if (!mark->crashed.empty()) json["crashed"] = mark->crashed;
  return json;
}

std::optional<ChangeMark> decodeChangeMark(const Json& json) {
  if (json.is_null()) return std::nullopt;
  return ChangeMark{.id = json.at("id"),
                    .order = json.at("order"),
                    .by = json.at("by"),
                    .at = parseTime(json.at("at").get<std::string>()).value_or(WallTime()),
                    .spec = json.at("spec"),
                    .replaced = json.at("replaced"),
                    .undoes = json.at("undoes"),
                    .ends_at_canary = json.at("ends_at_canary"),
                    .crashed = json.value("crashed", "")};
}

}  // namespace

Json encodeMarks(const ChangeMarks& marks, const TargetSeals& seals) {
  return {{"seal", seals.deployed},
          {"open_seal", seals.open},
          {"last", encodeChangeMark(marks.last)},
          {"begun", encodeChangeMark(marks.begun)},
          {"restores", marks.restores},
          {"newer_values", marks.has_newer_values}};
}

ChangeMarks decodeMarks(const Json& json, const TargetSeals& seals) {
  if (json.is_null() || json.at("seal") != seals.deployed) return {};
  ChangeMarks marks{.last = decodeChangeMark(json.at("last")),
                    .has_newer_values = json.at("newer_values")};
  if (json.at("open_seal") != seals.open) return marks;
  marks.begun = decodeChangeMark(json.at("begun"));
  marks.restores = json.at("restores");
  return marks;
}

Json encodeSettingsMark(const SettingsMark& mark) {
  if (mark.sending.empty()) return {};
  return {{"sending", mark.sending},
          {"rolled_back", mark.rolled_back},
          {"with_version", mark.with_version}};
}

SettingsMark decodeSettingsMark(const Json& json) {
  if (json.is_null()) return {};
  return {json.at("sending"), json.at("rolled_back").get<std::map<std::string, std::string>>(),
          json.value("with_version", std::set<std::string>())};
}

}  // namespace cctl::ops
