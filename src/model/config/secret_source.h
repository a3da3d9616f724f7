// Where the value of a {{secret.NAME}} comes from. The model never reads a source.
#pragma once

#include <map>
#include <string>
#include <string_view>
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
  // Whether it has a tag of the host, so that each host has a value of its own.
  bool differsByHost() const;
  SecretSource forHost(const std::string& host, const std::string& address) const;  // without tags
};

inline constexpr std::string_view kHostTag = "{{host.name}}";
inline constexpr std::string_view kHostAddressTag = "{{host.address}}";

// By key: the secret's name, or "NAME@HOST" for one host's value of a secret that differs by host.
using SecretSources = std::map<std::string, SecretSource>;
using SecretValues = std::map<std::string, std::string>;

std::string secretKeyOf(const std::string& name, const std::string& host);
std::string nameInSecretKey(const std::string& key);
std::string hostInSecretKey(const std::string& key);  // empty: the value is for all hosts
// What the templates on this host see, by name.
SecretValues secretsOnHost(const SecretValues& values, const std::string& host);

}  // namespace cctl
