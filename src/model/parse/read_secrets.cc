#include "model/parse/read_secrets.h"

#include "model/parse/reader.h"
#include "model/parse/schema.h"

namespace cctl {
namespace {

constexpr char kSourceForms[] = "use {env: NAME}, {file: PATH} or {command: [PROGRAM, ARGUMENT]}";

// Spells each tag of the host without spaces. Other braces stay, because they may be for the
// command, as in `docker inspect -f {{.Id}}`.
std::string withHostTags(std::string text, const Location& where, Problems& problems) {
  for (size_t at = text.find("{{"); at != std::string::npos; at = text.find("{{", at + 2)) {
    const size_t end = text.find("}}", at);
    if (end == std::string::npos) break;
    std::string tag = text.substr(at, end + 2 - at);
    std::erase(tag, ' ');
    if (tag == kHostTag || tag == kHostAddressTag)
      text.replace(at, end + 2 - at, tag);
    else if (tag.starts_with("{{host") || tag.starts_with("{{instance") ||
             tag.starts_with("{{vars.") || tag == "{{service}}")
      problems.add(where, fmt::format("the source of a secret cannot use {}", printable(tag)),
                   fmt::format("its only tags are {} and {}", kHostTag, kHostAddressTag));
  }
  return text;
}

void readSecretSources(const Node& map, SecretSources& sources, Problems& problems) {
  for (const Node::Member& member : map.members()) {
    if (!isPartName(member.key)) {
      problems.add(member.where,
                   fmt::format("secrets: \"{}\" is not a valid name", printable(member.key)),
                   "use letters, digits, '_' and '-'");
      continue;
    }
    // An invalid source still defines its name, so that its uses are not reported as well.
    const auto source = readSecretSource(member.value, "secrets." + member.key, problems);
    if (!sources.emplace(member.key, source.value_or(SecretSource())).second)
      problems.add(member.where, fmt::format("secrets: {} is named twice", member.key),
                   "remove one of them");
  }
}

}  // namespace

std::optional<SecretSource> readSecretSource(const Node& node, const std::string& what,
                                             Problems& problems) {
  if (node.members().empty()) {
    problems.add(node.where(), what + ": expected exactly one source", kSourceForms);
    return std::nullopt;
  }
  const size_t before = problems.size();
  SecretSource source;
  source.where = node.where();
  MapReader map(node, "file:" + what, problems);
  if (const Node* env = map.find("env")) {
    const auto name = readText(*env, what + ".env", problems);
    source.name = withHostTags(name.value_or(""), env->where(), problems);
    if (name && !isEnvironmentName(source.forHost("host", "address").name))
      problems.add(env->where(), what + ".env: not the name of an environment variable",
                   "write the name without '$', such as DB_PASSWORD");
  }
  if (const Node* file = map.find("file")) {
    source.kind = SecretSource::Kind::kFile;
    source.name = withHostTags(readPathText(*file, what + ".file", problems).value_or(""),
                               file->where(), problems);
  }
  if (const Node* command = map.find("command")) {
    source.kind = SecretSource::Kind::kCommand;
    for (TemplateText& word :
         readCommand(*command, what + ".command", problems, "[pass, show, db]"))
      source.command.push_back(withHostTags(std::move(word.text), word.where, problems));
  }
  const Node* format = what == "secrets_from" ? map.find("format") : nullptr;
  if (format != nullptr)
    source.format = readChoice<SecretFormat>(*format, what + ".format",
                                             {{"dotenv", SecretFormat::kDotenv},
                                              {"sops-dotenv", SecretFormat::kSopsDotenv},
                                              {"json", SecretFormat::kJson},
                                              {"yaml", SecretFormat::kYaml}},
                                             problems)
                        .value_or(SecretFormat::kGuessed);
  map.finish();
  if (problems.size() == before && node.members().size() != (format != nullptr ? 2U : 1U))
    problems.add(node.where(), what + ": expected exactly one source", kSourceForms);
  if (problems.size() != before) return std::nullopt;
  return source;
}

void readSecrets(const Node& node, std::map<std::string, Location>& hidden, SecretSources& sources,
                 Problems& problems) {
  if (node.isMap()) return readSecretSources(node, sources, problems);
  if (!readList(node, "secrets", "[db_password, API_TOKEN]", problems)) return;
  for (const Node& item : node.items()) {
    if (item.isMap()) {
      readSecretSources(item, sources, problems);
      continue;
    }
    const auto name = readText(item, "secrets", problems);
    if (name && !hidden.emplace(*name, item.where()).second)
      problems.add(item.where(), fmt::format("secrets: {} is named twice", printable(*name)),
                   "remove one of them");
  }
}

}  // namespace cctl
