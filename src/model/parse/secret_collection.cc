#include "model/parse/secret_collection.h"

#include <nlohmann/json.hpp>

#include "base/json.h"
#include "model/core/node.h"

namespace cctl {
namespace {

bool startsLikeJson(std::string_view text) {
  const size_t first = text.find_first_not_of(" \t\r\n");
  return first != std::string_view::npos && text[first] == '{';
}

// Other numbers could lose digits. The parser's own message would quote the text.
Result<SecretValues> parseJsonCollection(std::string_view text) {
  const Json json = Json::parse(text, nullptr, false);
  if (!json.is_object()) return fail(Code::kBadInput, "it is not a valid JSON object");
  SecretValues values;
  for (const auto& [name, value] : json.items())
    if (value.is_string() || value.is_number_integer())
      values[name] = value.is_string() ? value.get<std::string>() : value.dump();
  return values;
}

Result<SecretValues> parseYamlCollection(std::string_view text) {
  Node root;
  if (Problems problems; !parseYaml(text, "", root, problems))
    return fail(Code::kBadInput, "line {}: it is not valid YAML, or repeats a name",
                std::max(problems.sorted().front().where.line, 1));
  if (!root.isMap()) return fail(Code::kBadInput, "it is not a YAML map of names and values");
  SecretValues values;
  for (const Node::Member& member : root.members())
    if (member.value.isScalar()) values[member.key] = member.value.text();
  return values;
}

}  // namespace

Result<SecretValues> parseSecretCollection(std::string_view text, SecretFormat format,
                                           const EnvironmentLookup& environment) {
  if (text.contains('\0')) return fail(Code::kBadInput, "it is not UTF-8 text");
  const std::string lines = plainLines(text);
  if (format == SecretFormat::kDotenv) return parseDotenv(lines, environment);
  if (format == SecretFormat::kSopsDotenv) return parseSopsDotenv(lines);
  if (format == SecretFormat::kYaml) return parseYamlCollection(lines);
  if (format == SecretFormat::kJson || startsLikeJson(lines)) return parseJsonCollection(lines);
  return parseDotenv(lines, environment).transform_error([](Error error) {
    error.message += "; for YAML or the output of sops, set `secrets_from.format`";
    return error;
  });
}

std::string_view rivalSecretFormat(const SecretSource& source, std::string_view text,
                                   const std::string& name, const std::string& guessed) {
  const std::string lines = plainLines(text);
  if (source.format != SecretFormat::kGuessed || startsLikeJson(lines)) return "";
  if (auto literal = parseSopsDotenv(lines)) {
    const std::string& value = (*literal)[name];
    // Whoever quotes a value in a file means the quotes as syntax.
    const bool is_quoted =
        source.kind == SecretSource::Kind::kFile && value.find_first_of("'\"") == 0;
    return value == guessed || is_quoted ? "" : "sops-dotenv";
  }
  auto yaml = parseYamlCollection(lines);
  return yaml && (*yaml)[name] != guessed ? "yaml" : "";
}

}  // namespace cctl
