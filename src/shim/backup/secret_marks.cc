#include "shim/backup/secret_marks.h"

#include "base/digest.h"
#include "base/json.h"
#include "protocol/define.h"

namespace cctl::shim {
namespace {

constexpr char kMarkOfKey[] = "";  // no secret has this name

struct SecretFacts {
  TextsByName secrets;
};
CCTL_DESCRIBE(SecretFacts) { v.maybe("secret", m.secrets); }

}  // namespace

TextsByName secretsOfFacts(const std::string& facts) {
  return parseJson(facts)
      .and_then(protocol::decodeFields<SecretFacts>)
      .value_or(SecretFacts())
      .secrets;
}

TextsByName markSecrets(const std::string& key, TextsByName secrets) {
  secrets[kMarkOfKey];
  for (auto& [name, value] : secrets)
    value = sha256Hex(key + sha256Hex(fmt::format("{}{}={}", key, name, value))).substr(0, 8);
  return secrets;
}

std::vector<std::string> changedSecrets(const TextsByName& then, const TextsByName& now) {
  std::vector<std::string> changed;
  for (const auto& [name, mark] : then) {
    if (!now.contains(name) || now.at(name) == mark) continue;
    if (name == kMarkOfKey) return {};
    changed.push_back(name);
  }
  return changed;
}

}  // namespace cctl::shim
