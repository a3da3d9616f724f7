// Keeps the JSON Schemas and the validator from drifting apart.
#include "model/reference/json_schema.h"

#include <doctest/doctest.h>

#include <functional>
#include <nlohmann/json.hpp>
#include <set>
#include <sstream>

#include "model/config/playbook.h"
#include "model/parse/reader.h"

using namespace cctl;

namespace {

using Value = nlohmann::json;
using Keys = std::set<std::string>;
// Builds a whole document around a value.
using Embed = std::function<Value(const Value&)>;

std::vector<Problem> problemsOf(std::string_view kind, Value document) {
  if (kind == "service") document.emplace("image", true);  // `mounts` is read only beside it
  Problems problems;
  Node node;
  REQUIRE(parseYaml(document.dump(), "file", node, problems));
  Inventory inventory;
  if (kind == "cluster") readCluster(node, "", inventory, problems);
  if (kind == "service") (void)readManifest(node, problems);
  if (kind == "playbook") {
    (void)readPlayVariables(node, problems);
    (void)readPlaybook(node, {}, inventory, problems);
  }
  return problems.sorted();
}

// The validator lists the keys of a map when it finds an unknown one there.
Keys acceptedKeys(std::string_view kind, const Embed& embed, Value map) {
  constexpr std::string_view kList = "known here: ";
  map["zzzzzzzzzzzz"] = 1;
  for (const Problem& problem : problemsOf(kind, embed(map))) {
    const size_t at = problem.hint.find(kList);
    if (at == std::string::npos) continue;
    Keys keys;
    std::istringstream list(problem.hint.substr(at + kList.size()));
    for (std::string key; std::getline(list >> std::ws, key, ',');) keys.insert(key);
    return keys;
  }
  FAIL("the validator accepts an unknown key in ", embed(map).dump());
  return {};
}

// Returns the number of maps that it compared.
int compareKeys(std::string_view kind, const Value& schema, const Embed& embed) {
  const auto below = [&](const Value& child, const std::string& key) {
    return compareKeys(kind, child,
                       [&](const Value& value) { return embed(Value::object({{key, value}})); });
  };
  int maps = 0;
  for (const Value& choice : schema.value("anyOf", Value::array()))
    maps += compareKeys(kind, choice, embed);
  if (schema.contains("items"))
    maps += compareKeys(kind, schema["items"],
                        [&](const Value& value) { return embed(Value::array({value})); });
  if (schema.value("additionalProperties", Value()).is_object())
    maps += below(schema["additionalProperties"], "name1");
  if (!schema.contains("properties")) return maps;

  Keys documented;
  Keys accepted = acceptedKeys(kind, embed, Value::object());
  for (const auto& property : schema["properties"].items()) {
    documented.insert(property.key());
    // Some keys are accepted only beside another one, such as `upstream` beside `nginx`.
    accepted.merge(acceptedKeys(kind, embed, Value::object({{property.key(), "x"}})));
    maps += below(property.value(), property.key());
  }
  INFO("in ", embed("HERE").dump());
  CHECK(Value(documented).dump() == Value(accepted).dump());
  return maps + 1;
}

}  // namespace

TEST_CASE("the schemas have exactly the keys that the validator accepts") {
  for (const JsonSchema& schema : jsonSchemas())
    CHECK(compareKeys(schema.kind, Value::parse(schema.text),
                      [](const Value& value) { return value; }) > 5);
}
