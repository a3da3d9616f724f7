#include "model/render/unsafe_secrets.h"

#include "model/config/commands.h"
#include "model/render/template_tags.h"

namespace cctl {
namespace {

// Empty unless the tag prints a secret, and its author has not accepted the risk.
std::string secretOf(const Tag& tag) {
  const std::vector<std::string> parts = splitName(tag.name);
  const bool prints_secret =
      tag.kind == TagKind::kVariable && parts.size() == 2 && parts[0] == "secret";
  return prints_secret && !tag.is_raw ? parts[1] : "";
}

std::string firstSecretIn(const std::vector<TemplateText>& command) {
  Problems syntax;
  for (const TemplateText& word : command)
    for (const Tag& tag : scanTags(word.text, {}, syntax))
      if (std::string secret = secretOf(tag); !secret.empty()) return secret;
  return "";
}

bool isBetweenDoubleQuotes(std::string_view text, const Tag& tag) {
  bool is_open = false;
  for (size_t at = text.substr(0, tag.begin).rfind('\n') + 1; at < tag.begin; ++at) {
    if (text[at] == '"') is_open = !is_open;
    if (text[at] == '\\') ++at;
  }
  const size_t next = text.find_first_of("\"\n", tag.end);
  return is_open && next != std::string_view::npos && text[next] == '"';
}

}  // namespace

std::vector<SecretInArguments> findSecretsInArguments(const Manifest& manifest) {
  std::vector<SecretInArguments> found;
  for (const std::vector<TemplateText>* command : commandsOf(manifest, DeployHooks::kInclude))
    if (std::string secret = firstSecretIn(*command); !secret.empty())
      found.push_back(
          {command, command == &manifest.run ? "`run`" : "a check or a hook", std::move(secret)});
  return found;
}

std::vector<BrokenTag> findBrokenTags(const Manifest& manifest,
                                      const std::map<std::string, Template>& templates,
                                      const SecretValues& values) {
  std::vector<BrokenTag> broken;
  Problems syntax;
  for (const ConfigFile& file : manifest.config) {
    if (values.empty() || file.verbatim || !templates.contains(file.template_name)) continue;
    const std::string& text = templates.at(file.template_name).text;
    const bool is_xml = file.path.ends_with(".xml");
    for (const Tag& tag : scanTags(text, {}, syntax)) {
      const std::string secret = secretOf(tag);
      if (secret.empty() || tag.filter != TagFilter::kNone) continue;
      std::string special = is_xml ? "<&" : "";
      if (isBetweenDoubleQuotes(text, tag)) special += is_xml ? "\"\r\n" : "\"\\\r\n";
      for (const auto& [key, value] : values)
        if (nameInSecretKey(key) == secret && value.find_first_of(special) != std::string::npos)
          broken.push_back({file.template_name, secret, is_xml ? "xml" : "json"});
    }
  }
  return broken;
}

}  // namespace cctl
