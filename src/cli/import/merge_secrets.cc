#include "cli/import/merge_secrets.h"

#include <set>

#include "base/digest.h"
#include "base/split.h"
#include "model/compose/nodes.h"
#include "model/parse/flatten.h"
#include "model/parse/secret_collection.h"

namespace cctl::cli {
namespace {

Result<SecretValues> secretValuesIn(const std::string& text) {
  if (text.empty()) return SecretValues();
  return parseSecretCollection(text, SecretFormat::kYaml, [](const auto&) { return std::nullopt; });
}

bool wasImportedAs(const ImportRecord& last, const std::string& name, const std::string& value) {
  return last.secrets.contains(name) && last.secrets.at(name) == sha256Hex(value);
}

std::string secretStem(const std::string& name) {
  const size_t dash = name.find_last_not_of("0123456789");
  return dash != std::string::npos && name[dash] == '-' ? name.substr(0, dash) : name;
}

// Equal variables of several services become "password", "password-2" and so on. A new service
// shifts those numbers, so a secret is recognized by its value first.
std::map<std::string, std::string> matchSecrets(const SecretValues& present,
                                                const SecretValues& imported,
                                                const ImportRecord& last,
                                                std::string_view other_files) {
  std::map<std::string, std::string> names;
  std::set<std::string> taken;
  const auto match = [&](const auto& fits) {
    for (const auto& [name, value] : imported)
      for (const auto& [old, unused] : present)
        if (!names.contains(name) && secretStem(name) == secretStem(old) && fits(name, old) &&
            taken.insert(old).second)
          names[name] = old;
  };
  using Name = const std::string&;
  const auto is_free = [&](Name old) { return !other_files.contains("secret." + old + "}"); };
  match([&](Name name, Name old) {
    return name == old && wasImportedAs(last, old, imported.at(name));
  });
  match([&](Name name, Name old) { return wasImportedAs(last, old, imported.at(name)); });
  match([&](Name name, Name old) { return present.at(old) == imported.at(name); });
  match([&](Name name, Name old) { return name == old && is_free(old); });
  match([&](Name, Name old) { return last.secrets.contains(old) && is_free(old); });
  for (const auto& [name, value] : present) taken.insert(name);
  for (const auto& [name, value] : imported)
    if (!names.contains(name) && taken.insert(name).second) names[name] = name;
  for (const auto& [name, value] : imported)
    if (!names.contains(name))
      taken.insert(names[name] = compose::unusedName(secretStem(name), taken));
  return names;
}

// Moves the entry to the end, and keeps all other lines.
std::string withSecretEntry(std::string_view text, const std::string& name,
                            const std::string& value) {
  const std::string key = flowYaml(compose::textNode({}, name)) + ":";
  std::vector<std::string_view> lines = splitAt(text, "\n");
  if (lines.back().empty()) lines.pop_back();
  std::string rest;
  bool is_old = false;
  for (const std::string_view line : lines) {
    is_old = line.starts_with(key) || (is_old && (line.empty() || line.starts_with(' ')));
    if (!is_old) rest.append(line).append("\n");
  }
  return fmt::format("{}{} {}\n", rest, key, flowYaml(Node({}, Node::Scalar{value, true})));
}

}  // namespace

Result<MergedSecrets> mergeSecrets(const std::string& present, const std::string& imported,
                                   const ImportRecord& last, std::string_view other_files) {
  CCTL_TRY(SecretValues values, secretValuesIn(present));
  CCTL_TRY(const SecretValues fresh, secretValuesIn(imported));
  MergedSecrets merged;
  merged.text = present.empty() ? imported : present;
  merged.names = matchSecrets(values, fresh, last, other_files);
  merged.digests = last.secrets;
  for (const auto& [own_name, value] : fresh) {
    const std::string& name = merged.names.at(own_name);
    merged.digests[name] = sha256Hex(value);
    if (values.contains(name)) {
      if (values.at(name) == value) continue;
      const bool is_rotated = !wasImportedAs(last, name, values.at(name));
      (is_rotated ? merged.kept : merged.replaced).push_back(name);
      if (is_rotated) continue;
    }
    values[name] = value;
    if (!present.empty()) merged.text = withSecretEntry(merged.text, name, value);
  }
  if (const auto read = secretValuesIn(merged.text); !read || *read != values)
    return fail(Code::kBadInput, "it cannot be extended; give each secret a line `NAME: VALUE`");
  return merged;
}

std::string withSecretNames(std::string text, const MergedSecrets& secrets) {
  constexpr std::string_view kTag = "{{secret.";
  for (size_t at = text.find(kTag); at != std::string::npos; at = text.find(kTag, at)) {
    at += kTag.size();
    const auto name = secrets.names.find(text.substr(at, text.find_first_of(" }", at) - at));
    if (name != secrets.names.end()) text.replace(at, name->first.size(), name->second);
  }
  return text;
}

}  // namespace cctl::cli
