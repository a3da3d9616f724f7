// Where the value of a {{secret.NAME}} comes from. The model never reads a source.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "model/core/problem.h"

namespace cctl {

enum class SecretFormat { kGuessed, kDotenv, kSopsDotenv, kJson, kYaml };

// Paths are kept as written. The resolver expands a leading "~/", and takes relative paths and
// runs commands in Inventory::directory.
struct SecretSource {
  enum class Kind { kEnv, kFile, kCommand, kEntry };

  Kind kind = Kind::kEnv;
  std::string name{};                  // the environment variable, the file's path, or the entry
  std::vector<std::string> command{};  // for kCommand; never empty then
  Location where{};
  std::vector<SecretSource> collections{};       // for kEntry: the first of them that has it counts
  SecretFormat format = SecretFormat::kGuessed;  // of `secrets_from`

  // "environment variable DB_PASSWORD", "file ~/keys/site.pem" or "command `pass show api`".
  std::string text() const;
};

using SecretSources = std::map<std::string, SecretSource>;  // by the secret's name
using SecretValues = std::map<std::string, std::string>;    // by the secret's name

}  // namespace cctl
