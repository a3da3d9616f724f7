#include "cli/repository/secrets_file.h"

#include <cstdlib>

#include "base/digest.h"
#include "base/file.h"
#include "cli/repository/built_service.h"
#include "cli/repository/work_tree.h"
#include "model/core/secrets.h"
#include "model/parse/secret_collection.h"

namespace cctl::cli {
namespace {

constexpr size_t kGeneratedSecretBytes = 32;

Result<std::string> readSecretsFile(const std::string& path) {
  return cctl::exists(path) ? readFile(path) : std::string();
}

Result<SecretValues> parseSecretsFile(const std::string& text) {
  return parseSecretCollection(text, SecretFormat::kDotenv, [](const std::string& name) {
    const char* value = std::getenv(name.c_str());
    return value == nullptr ? std::nullopt : std::optional<std::string>(value);
  });
}

}  // namespace

std::string secretsFileOf(const std::string& application) {
  return fmt::format("~/{}.env", application);
}

std::string secretsFromLine(const std::string& application) {
  return fmt::format("secrets_from: {{file: {}, format: dotenv}}", secretsFileOf(application));
}

Result<SecretsAddition> planSecretsAddition(const std::string& application,
                                            const std::vector<std::string>& names,
                                            const std::string& dir) {
  if (names.empty()) return {};
  const std::string file = secretsFileOf(application);
  const char* home = std::getenv("HOME");
  if (home == nullptr || !isDirectory(home))
    return fail(Code::kBadInput, "--with writes passwords to {}; set HOME to a directory", file);
  SecretsAddition addition{.path = realPathOf(home + file.substr(1))};
  if (const auto top = repositoryAround(realPathOf(dir));
      liesIn(addition.path, top.empty() ? realPathOf(dir) : top))
    return fail(Code::kBadInput,
                "--with writes passwords to {}, which is inside the application's repository; give "
                "the repository a directory of its own",
                addition.path);
  const auto values = readSecretsFile(addition.path).and_then(parseSecretsFile);
  if (!values)
    return fail(Code::kBadInput, "cannot add passwords to {}: {}", file, values.error().message);
  for (const std::string& name : names) {
    if (values->contains(name) && values->at(name).size() < kShortestSecret)
      return fail(Code::kBadInput,
                  "{} in {} has fewer than {} characters; delete its line, and run init again",
                  name, file, kShortestSecret);
    (values->contains(name) ? addition.present : addition.missing).push_back(name);
  }
  return addition;
}

Result<void> appendSecrets(const SecretsAddition& addition) {
  if (addition.missing.empty()) return {};
  CCTL_TRY(std::string text, readSecretsFile(addition.path));
  if (!text.empty() && !text.ends_with('\n')) text += '\n';
  for (const std::string& name : addition.missing)
    text += fmt::format("{}={}\n", name, randomHex(kGeneratedSecretBytes));
  return replaceFile(addition.path, text, 0600);
}

}  // namespace cctl::cli
