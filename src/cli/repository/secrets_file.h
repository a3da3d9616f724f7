// ~/APP.env, the private file to which `init` appends the secrets that it generates.
#pragma once

#include <string>
#include <vector>

#include "base/result.h"

namespace cctl::cli {

// As a manifest names it.
std::string secretsFileOf(const std::string& application);
std::string secretsFromLine(const std::string& application);

struct SecretsAddition {
  std::string path{};
  std::vector<std::string> missing{};
  std::vector<std::string> present{};  // these keep their values
};

// Changes nothing. Fails if the file is invalid, or if a commit in `dir` could include it.
[[nodiscard]] Result<SecretsAddition> planSecretsAddition(const std::string& application,
                                                          const std::vector<std::string>& names,
                                                          const std::string& dir);

// Appends a random value for each missing name. Only its owner can then read the file.
[[nodiscard]] Result<void> appendSecrets(const SecretsAddition& addition);

}  // namespace cctl::cli
